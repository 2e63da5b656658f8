// Writes to the primary through failovers, and prints its timeline. Usage: node pg_client.cjs HOST:PORT,HOST:PORT,...
// The user, password and database come from PGUSER, PGPASSWORD and PGDATABASE.
const { setTimeout: sleep } = require('node:timers/promises');
const { Client } = require('pg');

async function connect(addresses) {
  for (const address of addresses) {
    const [host, port] = address.split(':');
    const client = new Client({ host, port, connectionTimeoutMillis: 2000, query_timeout: 5000 });
    client.on('error', () => {}); // Without a listener, a lost connection ends the process.
    try {
      await client.connect();
      const { rows } = await client.query('SHOW transaction_read_only');
      if (rows[0].transaction_read_only === 'off') return client;
    } catch (error) {
      console.error(`${address}: ${error.message}`);
    }
    client.end();
  }
  throw new Error('no primary');
}

async function main() {
  const sql = 'INSERT INTO visits DEFAULT VALUES RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8) AS timeline';
  let client;
  for (;;) {
    try {
      client ??= await connect(process.argv[2].split(','));
      console.log((await client.query(sql)).rows[0].timeline);
    } catch (error) {
      console.error(error.message);
      client?.end();
      client = undefined;
    }
    await sleep(200);
  }
}

main();
