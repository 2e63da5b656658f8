// Lag and written WAL of the last 15 minutes, as the node remembers them.

const span = 15 * 60 * 1000;
let samples = [];

async function readTrend() {
  const since = samples.at(-1)?.unix_ms ?? 0;
  const fresh = (await read(`ui/trend?since=${since}`)).samples;
  samples = [...samples, ...fresh.filter(sample => sample.unix_ms > since)].filter(sample => sample.unix_ms > (fresh.at(-1)?.unix_ms ?? since) - span);
}

/** age is the time for which no node has answered. The curves then end before "now". */
function showTrend({ state }, age = 0) {
  const names = [...new Set(samples.flatMap(sample => Object.keys(sample.lag)))].sort();
  const end = (samples.at(-1)?.unix_ms ?? 0) + age, last = age ? null : samples.at(-1);
  // A node keeps its colour, whoever leads.
  const known = [...new Set([...Object.keys(state.peers), ...names])].sort(), colour = name => `k${1 + known.indexOf(name) % 4}`;
  const rates = samples.slice(1).map((sample, i) => ({ at: sample.unix_ms, value: Math.max(0, sample.lsn - samples[i].lsn) / (sample.unix_ms - samples[i].unix_ms) * 1000 }))
    // The position is 0 while it is unknown.
    .filter((_, i) => samples[i].lsn > 0 && samples[i + 1].lsn > 0);
  const rate = last && rates.at(-1)?.at === last.unix_ms ? `${bytes(rates.at(-1).value)}/s` : 'unknown';
  show(byId('trend'),
    chart('Replication lag (replay)', end, names.map(name => ({ colour: colour(name), points: samples.filter(sample => Object.hasOwn(sample.lag, name)).map(sample => ({ at: sample.unix_ms, value: sample.lag[name] })) })), bytes,
      names.filter(name => name !== state.leader).map(name => el(`span.key.${colour(name)}`, null, `${name} ${last && Object.hasOwn(last.lag, name) ? bytes(last.lag[name]) : 'unknown'}`))),
    chart('WAL written', end, [{ colour: 'k0', points: rates }], value => bytes(value) + '/s', [el('span.key.k0', null, rate)]));
}

/** Evenly spaced labels. They are HTML, because text inside a stretched SVG would be distorted. */
const axis = (direction, labels) => el(`div.axis.${direction}`, null, labels.map(label => el('span', null, label)));

function chart(title, end, lines, unit, keys) {
  const values = lines.flatMap(line => line.points.map(point => point.value));
  // A power of two gives round labels in PostgreSQL's units.
  const top = 2 ** Math.ceil(Math.log2(Math.max(1024, ...values)));
  const x = at => (300 - (end - at) / span * 300).toFixed(1), y = value => (40 - value / top * 40).toFixed(1);
  return el('figure', null,
    el('figcaption', null, el('span', null, title), el('span.dim', null, `peak ${unit(Math.max(0, ...values))}`)),
    el('div.plot', null, axis('y', [top, top / 2, 0].map(unit)), el('svg', { viewBox: '0 0 300 40', preserveAspectRatio: 'none', 'aria-hidden': true },
      [0, 20].map(level => el('line.rail', { x1: 0, x2: 300, y1: level, y2: level })),
      [100, 200, 300].map(tick => el('line.rail', { x1: tick, x2: tick, y1: 0, y2: 40 })),
      // A gap of more than three samples is shown as one: nobody knew.
      lines.map(({ colour, points }) => el(`path.${colour}`, { d: points.map((point, j) => `${j && point.at - points[j - 1].at < 16000 ? 'L' : 'M'}${x(point.at)} ${y(point.value)}`).join('') }))),
    axis('x', ['-15 min', '-10 min', '-5 min', 'now'])),
    el('p.keys', null, keys));
}
