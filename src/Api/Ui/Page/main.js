// One look at the cluster a second. Nothing is shown that the last answers did not say.

let lease = null, turns = 0, reached = {}, reachedAt = 0, confirmed = [], backups = null;

/** The key "raft" of each member's own status. Empty for a member that this browser cannot reach. */
const ownStatus = new Map();

/** A browser that shows this page over HTTP may lack the cluster's CA. A read never carries the password. */
const readFrom = (base, path) => read(path, { base }).catch(error =>
  location.protocol === 'http:' && base.startsWith('https:') ? read(path, { base: base.replace('https:', 'http:') }) : Promise.reject(error));

function readOwnStatus(peers) {
  for (const [name, peer] of Object.entries(peers)) {
    if (peer.kind === 'witness') continue;
    readFrom(name === seen.self ? at : urlOf(peer), 'patroni').then(found => found.raft, () => ({})).then(raft => ownStatus.set(name, raft));
  }
}

/** Only the primary knows the contents of the repository. */
async function readBackups({ peers, leader }) {
  const own = await read('backups');
  return !own.enabled || own.repository || !peers[leader] ? own : readFrom(urlOf(peers[leader]), 'backups').catch(() => own);
}

const utcTime = unixMs => `${new Date(unixMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

function storedBackups(stored) {
  const newest = stored.slice(-3).reverse().map(one => `${one.label} (${bytes(one.stored_bytes)})`);
  const total = stored.reduce((sum, one) => sum + one.stored_bytes, 0);
  return `stored backups: ${stored.length}, with ${bytes(total)}; newest: ${newest.join(', ')}`;
}

async function look() {
  const [cluster, state, now] = await Promise.all([read('cluster'), read('state'), read('explain?limit=0')]);
  const held = state.lifecycle.lease, answeredAt = performance.now();
  // The stories are long: they are read when there is more to tell.
  const changes = seen.explain?.last_id === now.last_id ? seen.explain.changes : (await read('explain?limit=20')).changes;
  const explain = { ...now, changes };
  lease = held && { renewedAt: answeredAt - (now.lease_age_ms ?? 0), ttl: held.ttl_ms, unbounded: held.unbounded };
  rememberOthers(state);
  // Neither holds up the picture.
  if (turns % 5 === 0) readTrend().catch(() => {});
  if (turns % 5 === 0) readBackups(state).then(found => { backups = found; }, () => { backups = null; });
  if (turns % 5 === 1) readOwnStatus(state.peers);
  const askedAt = performance.now();
  // An answer from before a member fell silent does not show that its agent still responds.
  const silent = seen.cluster?.members.filter(one => isSilent(one, seen)).map(one => one.name) ?? [];
  if (turns % 5 === 0 || silent.some(name => reached[name] !== false && !confirmed.includes(name))) {
    askEverybody(state.peers).then(found => { if (askedAt > reachedAt) [reached, confirmed, reachedAt] = [found, silent, askedAt]; });
  }
  const self = seen.from === at ? seen.self : (await read('patroni')).patroni.name;
  seen = { cluster, state, explain, lease, reached, confirmed, self, from: at, answeredAt };
}

/** Whatever happens is told at once; what is missed the next look finds. */
let feed = null, news = false, wake = () => {};

function listen() {
  if (feed?.from === at) return;
  feed?.stream.close();
  feed = { from: at, stream: new EventSource(at + 'events/stream') };
  feed.stream.addEventListener('message', () => { news = true; wake(); });
}

let told = null, toldLeader = null, origin = null;

function draw() {
  const { cluster, explain } = seen;
  document.title = `${cluster.scope}: ${explain.now.leader ? `leader ${explain.now.leader}` : explain.now.headline}`;
  show(byId('cluster'), cluster.scope);
  showHeadline(seen);
  showTopology(seen);
  showQuorum(seen);
  showTrend(seen);
  // They are long, and only the time that the present leader has led for changes by itself.
  if (told !== explain.changes || toldLeader !== explain.now.leader || turns % 15 === 0) showStories(seen);
  [told, toldLeader] = [explain.changes, explain.now.leader];
  refreshEvents(seen);
  showNotices(seen);
  showTools();
  origin ??= seen.self;
  show(byId('source'), `Reported by ${seen.self} at ${clock(Date.now())}${seen.self === origin ? '' : `; the page came from ${origin}`}. `,
    el('details', { 'data-key': 'why' }, el('summary', null, 'Details of the current state'), el('ul', null, explain.now.reasons.map(reason => el('li', null, reason)))));
}

/** An agent of 0.6.0 sends no health. */
const healthOf = ({ health, kind, failover }) => health ?? (kind === 'Led' && !failover ? 'Degraded' : 'Critical');

/** The node decides the headline. A witness sends no reports, so only this browser can add that it is unreachable. */
function showHeadline({ state, explain: { now }, reached }) {
  const lost = Object.keys(state.peers).filter(name => state.peers[name].kind === 'witness' && reached[name] === false);
  const health = healthOf(now);
  byId('headline').className = health === 'Critical' ? 'bad' : health === 'Healthy' && !lost.length ? 'good' : 'warn';
  show(byId('headline'), [`${now.headline}.`, now.outlook, ...lost.map(name => `This browser cannot reach the witness ${name}.`)]
    .filter(Boolean).join(' '));
}

/** Keeps the last picture, and takes out of it everything that claims to be the present. */
function showOutdated() {
  [lease, told, reached] = [null, null, {}];
  const age = performance.now() - seen.answeredAt;
  byId('headline').className = 'bad';
  // A page may not ask every node that a person can open: one that wants a client certificate, or has an IPv6 address.
  show(byId('headline'),
    seen.cluster ? `No node is reachable, so this page is out of date. Its data is ${duration(age)} old. Retrying.`
      : 'This node is not responding yet. Retrying.',
    others.filter(url => url !== at).map(url => [' ', el('a', { href: `${url}ui/`, 'data-key': url }, new URL(url).host)]));
  if (!seen.cluster) return;
  const { explain } = seen;
  document.title = `${seen.cluster.scope}: no node is reachable`;
  showTopology({ ...seen, lease, reached });
  showTrend(seen, age);
  showStories({ explain: { ...explain, now: { ...explain.now, leader: null }, lease_age_ms: explain.lease_age_ms + age } });
  show(byId('quorum'), el('p', null, 'The quorum is unknown.'));
  show(byId('tools'));
}

// The card of a member shows that member's problems, and whether it is absent.
const otherConditions = cluster => (cluster.raft?.conditions ?? []).filter(one => !one.hidden_by && !isOnCard(one, cluster));
const isOnCard = ({ code, source, status, members }, cluster) => status === 'problem'
  && (source === 'member' || code === 'member.absent') && cluster.members.some(({ name }) => name === members[0]);
const conditionTag = ({ status, severity }) =>
  status !== 'problem' || severity === 'warning' ? 'p.notice.warn' : severity === 'critical' ? 'p.notice.bad' : 'p.notice';
const conditionKey = one => one.source === 'member' ? `${one.code} ${one.members[0]}` : one.code;
const conditionText = one =>
  [one.members.join(', '), one.status === 'not_checked' && 'not checked', problemText(one)].filter(Boolean).join(': ');

function showNotices({ cluster, explain }) {
  const waiting = cluster.members.filter(one => one.pending_restart).map(one => one.name), planned = cluster.scheduled_switchover;
  const operation = cluster.raft?.operation;
  const isStep = reason => (explain.now.next_steps ?? []).some(step => reason.endsWith(step.command));
  const address = cluster.members.map(one => ownStatus.get(one.name)?.client_address).find(Boolean);
  show(byId('notices'),
    healthOf(explain.now) === 'Critical' && el('ul.notice.bad', { 'data-key': 'now' },
      explain.now.reasons.toSorted((a, b) => isStep(b) - isStep(a))
        .map(reason => el('li', null, isStep(reason) ? el('strong', null, reason) : reason))),
    cluster.pause && el('p.notice.warn', { 'data-key': 'pause' }, 'The cluster is paused: automatic failover is disabled.'),
    otherConditions(cluster).map(one => el(conditionTag(one), { 'data-key': conditionKey(one) }, conditionText(one))),
    address && el('p.notice', { 'data-key': 'address' }, `Address for applications: ${address}`),
    explain.sites && el(explain.sites.every(one => one.survives) ? 'ul.notice' : 'ul.notice.warn', { 'data-key': 'sites' },
      explain.sites.map(one => el('li', null, `${one.message[0].toUpperCase()}${one.message.slice(1)}.`))),
    (backups?.enabled || !!backups?.problems.length) && el(backups.problems.length ? 'ul.notice.warn' : 'ul.notice', { 'data-key': 'backups' },
      [backups.summary, ...(backups.repository?.window ?? []).map(one =>
        `recovery window: ${utcTime(one.start_unix_ms)} to ${utcTime(one.end_unix_ms)}`),
      ...backups.repository?.empty_window_reason ? [`recovery window: empty, because ${backups.repository.empty_window_reason}`] : [],
      ...backups.repository?.backups.length ? [storedBackups(backups.repository.backups)] : [],
      ...backups.problems.map(one => one.message), ...backups.runs.filter(one => !one.ended_unix_ms).map(one => one.message)]
        .map(text => el('li', null, text[0].toUpperCase() + text.slice(1)))),
    explain.site_return && el('p.notice', { 'data-key': 'site-return' }, `${explain.site_return}.`),
    operation && el('p.notice', { 'data-key': 'operation' }, `Operation ${operation.id} (${operation.kind}) is in the step ${operation.step}`
      + `${operation.member ? ` on ${operation.member}` : ''}${operation.waiting_for ? `, waiting for ${operation.waiting_for}` : ''}.`),
    planned && el('p.notice', { 'data-key': 'planned' }, `A switchover is scheduled for ${clock(Date.parse(planned.at))}${planned.from ? ` from ${planned.from}` : ''}${planned.to ? ` to ${planned.to}` : ''}.`),
    waiting.length > 0 && el('p.notice', { 'data-key': 'restart' }, `${waiting.join(', ')} ${waiting.length > 1 ? 'need' : 'needs'} a restart for the configuration to take effect.`));
}

function showTools() {
  const { state, cluster } = seen;
  if (!state || document.body.classList.contains('stale')) return;
  const tool = (what, text) => el('button', { 'data-do': what, 'data-key': what }, text);
  show(byId('tools'), tool('settings', 'Configuration'),
    mayChange() && [tool('switchover', offerOf(seen).kind ?? 'Failover'), tool('pause', cluster.pause ? 'Resume' : 'Pause')],
    account.is === 'wanted' && tool('signIn', 'Read-only · Sign in'), account.is === 'refused' && el('span.dim', { 'data-key': 'refused' }, `Read-only: ${account.why}`));
}

/** Opens the story of a reign on which somebody clicked in the band. */
function story(part) {
  const told = [...byId('stories').children].find(one => one.dataset.key === part.dataset.name)?.querySelector('details');
  if (!told) return;
  told.open = true;
  told.querySelector('summary').focus();
}

const actions = { story, settings, switchover, pause, signIn, node: button => member(button.dataset.name) };
document.addEventListener('click', async event => {
  const button = event.target.closest('[data-do]');
  if (!button) return;
  // A dialog that opened before the rights are known would stay read-only.
  if (account.is === 'asked') await learnRights();
  actions[button.dataset.do](button);
});
new ResizeObserver(() => { if (seen.cluster) drawEdges(); }).observe(byId('topology'));

// The lease runs between two looks, too.
setInterval(() => {
  const bar = document.querySelector('[data-lease]');
  if (bar && lease && !document.hidden) bar.replaceWith(leaseBar(lease));
}, 250);

while (true) {
  const begun = performance.now();
  news = false;
  const answered = await look().then(() => true, () => false);
  document.body.classList.toggle('stale', !answered);
  if (answered) {
    try {
      draw();
    } catch (error) {
      // A picture that stands still would lie.
      document.body.classList.add('stale');
      byId('headline').className = 'bad';
      show(byId('headline'), 'The console cannot display the response of the node. Reload the page.');
      reportError(error);
    }
    listen();
    turns++;
    if (account.is === 'unknown') learnRights().then(showTools);
    if (turns % 3 === 0) {
      // A node that is cut off tells the past: another may know better.
      if (seen.explain.now.kind === 'NoQuorum') await turnToAnother(true);
      else if (at !== home && witnesses.includes(at)) await leaveWitness();
    }
  } else if (await turnToAnother(false)) {
    continue;
  } else {
    showOutdated();
  }
  const rest = news ? 50 : Math.max(100, (document.hidden ? 5000 : 1000) - (performance.now() - begun));
  await new Promise(done => { wake = () => setTimeout(done, 50); setTimeout(done, rest); });
}
