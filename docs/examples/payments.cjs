// Makes payments until the sandbox's faults are over, and then counts them.
// Usage: node payments.cjs correct|pays-twice|stale-pool|no-timeout
const { randomUUID } = require('node:crypto');
const { existsSync, writeFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');

const version = process.argv[2];
if (!['correct', 'pays-twice', 'stale-pool', 'no-timeout'].includes(version)) throw new Error(`unknown version: ${version}`);

const pool = new Pool({
  connectionString: process.env.SANDBOX_PRIMARY_URL,
  connectionTimeoutMillis: 3000,
  // Bug: without a timeout, the client waits forever for a lost host.
  query_timeout: version === 'no-timeout' ? undefined : 3000,
});
// Without these listeners, a lost connection ends the process.
pool.on('error', () => {});
pool.on('connect', (client) => client.on('error', () => {}));

async function transaction(work) {
  for (;;) {
    let client;
    try {
      client = await pool.connect();
      await client.query('BEGIN');
      const result = await work(client);
      await client.query('COMMIT');
      client.release();
      return result;
    } catch (error) {
      console.error(`Retrying: ${error.message}`);
      // Bug: after a timeout, the pool keeps handing out its connection to the former primary.
      const destroy = version !== 'stale-pool';
      client?.release(destroy);
      await sleep(200);
    }
  }
}

function pay(invoice) {
  const key = randomUUID();
  return transaction((client) => client.query(
    'INSERT INTO payments VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET invoice = excluded.invoice',
    // Bug: with a new key for each attempt, the retry of a successful commit pays again.
    [version === 'pays-twice' ? randomUUID() : key, invoice]));
}

async function main() {
  await transaction((client) => client.query('CREATE TABLE IF NOT EXISTS payments (key uuid PRIMARY KEY, invoice int)'));
  writeFileSync(process.env.SANDBOX_READY_FILE, '');
  let invoices = 0;
  while (!existsSync(process.env.SANDBOX_DONE_FILE)) {
    await pay(invoices++);
    await sleep(100);
  }
  const { rows } = await transaction((client) => client.query('SELECT invoice FROM payments ORDER BY invoice'));
  console.log(`${invoices} invoices, ${rows.length} payments`);
  process.exit(rows.length === invoices && rows.every((row, index) => row.invoice === index) ? 0 : 1);
}

main();
