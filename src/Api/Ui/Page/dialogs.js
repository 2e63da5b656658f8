// What changes something: first what will happen, then a name typed by hand, then the answer of the cluster in its own words.

const dialog = byId('dialog');
let seen = {};

function openDialog(title, ...content) {
  dialog.replaceChildren(el('form', { method: 'dialog', submit: event => event.preventDefault() },
    el('header', null, el('h2', { id: 'dialog-title' }, title), el('button.quiet', { type: 'button', 'aria-label': 'Close', click: () => dialog.close() }, '✕')), ...nodesOf(content)));
  if (!dialog.open) dialog.showModal();
  (dialog.querySelector('input:not([type=radio], [type=checkbox]), .choices button') ?? dialog.querySelector('button')).focus();
}

/** Why somebody does it, for the history of the cluster. */
const reasonField = () => el('input.reason', { 'aria-label': 'Reason', placeholder: 'Reason, for the audit (optional)', maxlength: 300, autocomplete: 'off' });

/** What decides the consequences of an action, as sentences. Positions and lag change all the time, and are left out. */
const factsOf = cluster => [`the cluster ${cluster.scope} is ${cluster.pause ? 'paused' : 'not paused'}`, ...cluster.members.map(one =>
  `${one.name} has the role ${one.role}, and is ${['running', 'streaming', 'in archive recovery'].includes(one.state) ? 'running' : 'not running'}`)];

/** A dialog can stay open for hours, and its confirmation covers only the situation that it shows. Null if that still holds. */
async function whyOutdated(shown) {
  const present = await read('cluster').then(factsOf, () => null);
  if (!present) return { status: 0, text: 'The node did not respond, so nothing was done. Try again.' };
  const changes = [...present.filter(fact => !shown.includes(fact)).map(fact => `Now ${fact}.`), ...present.length < shown.length ? ['A member has left.'] : []];
  return changes.length ? { status: 0, text: `The cluster has changed since this dialog was opened, so nothing was done. ${changes.join(' ')} Close the dialog, and open it again.` } : null;
}

/** The end of a dialog: the action is possible once the name is typed, and asked for once, with the reason. */
function confirmation(name, label, run) {
  const shown = factsOf(seen.cluster);
  const answer = el('p.answer', { role: 'status' }), button = el('button.act', { type: 'button', disabled: true }, label), reason = reasonField();
  const typed = el('input', { autocomplete: 'off', spellcheck: 'false', 'aria-label': `Type ${name} to confirm`, input: () => { button.disabled = typed.value !== name; } });
  const act = async () => {
    if (typed.value !== name) return;
    typed.value = '';
    button.disabled = true;
    answer.className = 'answer';
    answer.textContent = 'Waiting for the response …';
    try {
      const { status, text } = await whyOutdated(shown) ?? await run(reason.value.trim());
      const isDone = status >= 200 && status < 300;
      answer.classList.add(isDone ? 'good' : 'bad');
      answer.textContent = isDone || !status ? text : `${text} [${status}]`;
      if (status === 401) account = { is: 'wanted', header: null, why: text };
    } catch {
      answer.classList.add('bad');
      answer.textContent = 'The node did not respond, but the action may have been performed. Check the members before you retry.';
    }
  };
  button.addEventListener('click', act);
  for (const field of [typed, reason]) field.addEventListener('keydown', event => { if (event.key === 'Enter') { event.preventDefault(); act(); } });
  return el('fieldset.confirm', null, el('label', null, 'Type ', el('code', null, name), ' to confirm ', typed), reason, button, answer);
}

function signIn() {
  const answer = el('p.answer', { role: 'status' }), user = el('input', { name: 'username', autocomplete: 'username', required: true }), password = el('input', { type: 'password', autocomplete: 'current-password' });
  openDialog('Sign in', el('p', null, 'Enter the credentials of ', el('code', null, 'restapi.authentication'), '. The console forgets them when you close the page.'),
    el('label.row', null, 'User', user), el('label.row', null, 'Password', password), el('p', null, el('button.act', null, 'Sign in')), answer);
  dialog.querySelector('form').addEventListener('submit', async () => {
    const given = 'Basic ' + btoa(String.fromCharCode(...new TextEncoder().encode(`${user.value}:${password.value}`)));
    answer.textContent = 'Waiting for the response …';
    if ((await learnRights(given)).is === 'given') { dialog.close(); showTools(); }
    else {
      answer.className = 'answer bad';
      answer.textContent = account.why || 'The node did not respond.';
    }
  });
}

/** Who could take over, and how much of the WAL each one lacks. */
function candidates(except, pick) {
  const rows = seen.explain.takeover.filter(one => one.name !== except);
  if (!rows.length) return el('p.bad', null, 'No other member has a copy of the data.');
  return el('div.wide', null, el('table', null,
    el('thead', null, el('tr', null, pick && el('th', null, ''), ['member', 'can take over', 'lag'].map(title => el('th', null, title)))),
    el('tbody', null, rows.map(one => el(`tr${one.fit ? '' : '.dim'}`, null,
      pick && el('td', null, el('input', { type: 'radio', name: 'candidate', value: one.name, 'aria-label': one.name, disabled: !one.fit })),
      el('td', null, one.name), el('td', null, one.fit ? one.synchronous ? 'yes, synchronous' : 'yes' : `no: ${one.reason}`), el('td.number', null, one.lag === null ? 'unknown' : bytes(one.lag)))))));
}

const chosen = () => dialog.querySelector('input[name=candidate]:checked')?.value;

/** What the primary has to finish, or leaves behind: asked when the dialog opens, and added when it answers. */
function workOf(name) {
  const list = el('ul');
  for (const other of seen.cluster.members) {
    const mismatch = other.name !== name && other.raft?.problems?.find(problem => problem.code === 'collation.mismatch');
    if (mismatch) list.append(el('li.note', null, `Before you promote ${other.name}: ${mismatch.message}.`));
  }
  const one = seen.cluster.members.find(other => other.name === name);
  readOf(one, 'patroni').then(({ raft }) => {
    const open = raft.transactions ?? {}, sync = raft.sync ?? {};
    list.append(...nodesOf([
      raft.archive_waiting && `${raft.archive_waiting} WAL files are waiting for archive_command. The remaining files are archived before ${name} follows the new primary.`,
      open.oldest_seconds && `A transaction has been open for ${duration(open.oldest_seconds * 1000)} and would be rolled back (${open.oldest}).`,
      open.prepared && `${open.prepared} prepared transaction${open.prepared > 1 ? 's move' : ' moves'} to the new primary with all locks.`,
      sync.degraded_since && `There are fewer synchronous standbys than configured: ${sync.confirmed} of ${sync.wanted}.`,
    ].map(text => text && el('li.note', null, text))));
  }).catch(() => list.append(el('li.note', null, `Cannot read the status of ${name}, so open transactions and WAL archiving were not checked.`)));
  lostFeeds(one).then(texts => list.append(...texts.map(text => el('li.note', null, text))));
  return list;
}

/** Consumers of the primary's slots that could not go on with one of those who could take over. Every node knows its own slots. */
async function lostFeeds(primary) {
  const fit = seen.cluster.members.filter(one => seen.explain.takeover.some(other => other.fit && other.name === one.name));
  const slotsOf = one => readOf(one, 'slots').then(({ slots }) => slots, () => null);
  const [feeds, ...copies] = await Promise.all([primary, ...fit].map(slotsOf));
  if (!feeds) return [`Cannot read the replication slots of ${primary.name}, so logical replication was not checked.`];
  return fit.flatMap(({ name }, i) => copies[i] ? [
    ...feeds.filter(feed => feed.type === 'logical' && !copies[i].some(slot => slot.type === 'logical' && slot.name === feed.name))
      .map(feed => `Logical replication from slot ${feed.name} (database ${feed.database}) stops if ${name} takes over, because ${name} does not have the slot.`),
    ...copies[i].filter(slot => slot.ready === false).map(slot => slot.type === 'logical'
      ? `Logical replication from slot ${slot.name} (database ${slot.database}) may stop or miss changes if ${name} takes over: ${slot.note}.`
      : `The consumer of replication slot ${slot.name} gets an error if ${name} takes over: the consumer has not reached the position of the slot on ${name} yet.`),
  ] : []);
}

/** Whether the cluster follows a primary elsewhere: then nobody writes to it, and nobody is promoted. */
const followsSite = () => seen.cluster.members.some(one => one.role === 'standby_leader');

function switchover() {
  const { cluster, state } = seen;
  if (offerOf(seen).kind !== 'Switchover') return failover();
  openDialog('Switchover', el('p', null, followsSite() ? `Another member becomes standby leader. The cluster stays read-only. Sessions on ${state.leader} are disconnected.`
    : `${state.leader} stops cleanly, and a replica takes over without data loss. Sessions on ${state.leader} are disconnected. Writes are unavailable until the promotion.`),
    candidates(null, true), el('p.dim', null, 'If you select no member, the best candidate takes over.'), workOf(state.leader),
    confirmation(cluster.scope, `Switch over from ${state.leader}`, reason => ask('switchover', { method: 'POST', reason, body: { leader: state.leader, ...(chosen() && { candidate: chosen() }) }, patience: 90000 })));
}

function pause() {
  const { cluster } = seen, paused = !!cluster.pause;
  openDialog(paused ? 'Resume' : 'Pause',
    paused ? el('p', null, 'Resuming the cluster enables automatic failover again.')
      : [el('p', null, 'Automatic failover is disabled until you resume the cluster. PostgreSQL keeps running, and you can stop and start it manually.'), el('p', null, 'These replicas will not be promoted automatically:'), candidates()],
    confirmation(cluster.scope, paused ? 'Resume' : 'Pause', async reason => {
      const answer = await ask('config', { method: 'PATCH', reason, body: { pause: paused ? null : true }, patience: 30000 });
      return answer.status === 200 ? { status: 200, text: paused ? 'The cluster is resumed.' : 'The cluster is paused.' } : answer;
    }));
}

/** One member: all that is known of it, and what can be done to it. It does that itself, so that its own API is asked. */
function member(name) {
  const one = seen.cluster.members.find(other => other.name === name), key = seen.state.members[name], report = key?.raft?.report ?? {};
  if (!one) return;
  const facts = [['role', roles[one.role] ?? one.role], ['state', one.state], ['address', one.host && `${one.host}:${one.port}`], ['API', one.api_url], ['timeline', one.timeline], ['received', one.receive_lsn], ['replayed', one.replay_lsn],
    ['PostgreSQL', report.server_version ? `${Math.floor(report.server_version / 10000)}.${report.server_version % 10000}` : ''], ['agent', report.agent_version], ['tags', one.tags && JSON.stringify(one.tags)],
    ['restart pending', one.pending_restart_reason && Object.entries(one.pending_restart_reason).map(([setting, change]) => `${setting}: ${change.old_value} → ${change.new_value ?? '?'}`).join(', ')],
    ['restart scheduled', one.scheduled_restart?.schedule], ['operator action', ordersOf(one).join('; ')], ['job', one.raft?.job], ...problemsOf(one).map(problem => ['problem', problemText(problem)])];
  openDialog(name, el('table.facts', null, el('tbody', null, facts.filter(([, value]) => value).map(([title, value]) => el('tr', null, el('th', null, title), el('td', null, value))))),
    mayChange() && one.state !== 'absent' && el('p.choices', null, el('button', { type: 'button', click: () => withMember(name, restart) }, 'Restart PostgreSQL …'),
      !isLeader(one) && el('button', { type: 'button', click: () => withMember(name, reinitialize) }, 'Re-clone …')));
}

/** Opens the next dialog for the member as it is now, which may differ from the dialog that is open. */
function withMember(name, open) {
  const one = seen.cluster.members.find(other => other.name === name);
  if (one) open(one);
  else dialog.close();
}

const ownUrl = one => apiOf(one).replace(/patroni$/, '');

/** Where a member is asked itself: this page's own node under the address at which it answers. */
const baseOf = one => seen.self === one.name ? at : ownUrl(one);

/** A document of a member. Throws if its address leads to another member. */
async function readOf(one, path) {
  const found = await read(path, { base: baseOf(one), patience: 5000 });
  if ((found.patroni ?? found).name !== one.name) throw new Error(`${path}: the response is not from ${one.name}`);
  return found;
}

async function askMember(one, path, reason) {
  const base = baseOf(one), names = { cluster: seen.cluster.scope, member: one.name };
  // Nothing has happened when this fails, which nobody could say of the request itself.
  const there = await read('patroni', { base, patience: 5000 }).then(found => found.patroni, () => null);
  if (!there) return { status: 0, text: `The browser cannot reach ${one.name}. Open its own console: ${ownUrl(one)}ui/` };
  if (there.name !== names.member || there.scope !== names.cluster) {
    return { status: 0, text: `The address of ${one.name}, ${base}, leads to ${there.name} of cluster ${there.scope}, so nothing was done. `
      + `Correct restapi.connect_address on ${one.name}, and reload its agent with SIGHUP.` };
  }
  // During a rolling upgrade, the other agent may not allow a browser to send the names.
  const addressee = await ask('liveness', { base, addressee: names, patience: 5000 }).then(() => names, () => null);
  return ask(path, { method: 'POST', body: {}, reason, addressee, base, patience: 600000 });
}

function restart(one) {
  const below = seen.cluster.members.filter(other => !isLeader(other) && upstreamOf(other, seen)?.name === one.name).map(other => other.name);
  openDialog(`Restart ${one.name}`,
    isLeader(one) ? [el('p', null, followsSite() ? 'All sessions are disconnected, and replication from the remote primary stops until PostgreSQL is back. If the start fails, an eligible replica takes over:'
      : 'All sessions are disconnected, and writes are unavailable until PostgreSQL is back. For a shorter outage, switch over first. If the start fails, an eligible replica takes over:'), candidates(one.name)]
      : el('p', null, `Sessions on ${one.name} are disconnected. The primary keeps accepting writes${/sync|quorum/.test(one.role) && !one.raft?.restart_impact ? ', but commits may wait until this synchronous standby is replaced' : ''}.`),
    [one.raft?.restart_impact, one.raft?.restart_order].map(text => text && el('p.notice.warn', null, `Warning: ${text}.`)),
    below.length > 0 && el('p', null, `${below.join(', ')} ${below.length > 1 ? 'stream' : 'streams'} from ${one.name}, so replication is interrupted.`),
    confirmation(one.name, 'Restart', reason => askMember(one, 'restart', reason)));
}

function reinitialize(one) {
  openDialog(`Re-clone ${one.name}`, el('p', null, `The data directory of ${one.name} will be deleted and replaced with a new copy. ${one.name} cannot take over until the copy is complete. Other replicas:`), candidates(one.name),
    confirmation(one.name, 'Delete the data and re-clone', reason => askMember(one, 'reinitialize', reason)));
}
