// The picture: who streams from whom, and how far behind. Cards are laid out by the browser; the lines between them are drawn where they came to stand.

const isLeader = member => member.role.endsWith('leader');
const roles = { leader: 'primary', standby_leader: 'standby leader', replica: 'replica', sync_standby: 'sync standby', quorum_standby: 'quorum standby' };

/** The member from which a member takes its WAL. */
function upstreamOf(member, { cluster, explain }) {
  const name = explain.takeover.find(one => one.name === member.name)?.upstream;
  return cluster.members.find(other => name ? other.name === name : isLeader(other));
}

const nobody = {
  NoQuorum: 'The Raft group has no quorum.', Paused: 'The cluster is paused, so no leader is elected.',
  vacant: 'A leader election is in progress.', initializing: 'The cluster is being created.', uninitialized: 'There is no cluster yet.',
};
const silence = {
  true: 'The agent responds to this browser, but is not reporting to the cluster. Check the network between the nodes, and the agent log.',
  false: 'Neither the cluster nor this browser can reach the agent. Check the host, the agent and the network.',
  undefined: 'The agent is not reporting. Check the host, the agent and the network.',
};

const problemsOf = member => member.raft?.problems?.filter(problem => !problem.hidden_by) ?? [];
const problemText = ({ code, message }) => code === 'unclassified' ? message : `${message} [${code}]`;

/** A member counts as absent only after a ttl. The node names a leader with a late lease sooner. */
const isSilent = (member, { explain }) => ['absent', 'unknown'].includes(member.state) || (isLeader(member) && !!explain.now.failover);

function showTopology(seen) {
  const { cluster, state, lease, explain, reached } = seen;
  const members = [...cluster.members].sort((a, b) => a.name.localeCompare(b.name));
  const depthOf = (member, guard = 9) =>
    isLeader(member) || !guard ? 0 : 1 + (upstreamOf(member, seen) ? depthOf(upstreamOf(member, seen), guard - 1) : 0);
  const columns = [[], []];
  for (const member of members) {
    (columns[Math.min(depthOf(member), 3)] ??= []).push(card(member, upstreamOf(member, seen), {
      lease,
      phase: state.lifecycle.phase,
      takeover: explain.takeover.find(one => one.name === member.name),
      reached: reached[member.name] && !seen.confirmed.includes(member.name) ? undefined : reached[member.name],
      status: statusOf(member, seen),
      silent: isSilent(member, seen),
    }));
  }
  if (!members.some(isLeader)) columns[0].push(el('div.node.nobody', { 'data-key': ' nobody' }, el('strong', null, 'No primary'), el('p', null, nobody[explain.now.kind] ?? nobody[state.lifecycle.phase] ?? state.lifecycle.phase)));
  for (const [name, peer] of Object.entries(state.peers))
    if (peer.kind === 'witness') columns[0].push(el('div.node.witness', { 'data-key': name }, el('strong', null, name), el('p', null, 'witness: votes, has no data')));
  show(byId('columns'), columns.filter(column => column.length).map((column, i) => el('div.column', { 'data-depth': i }, column)));
  drawEdges();
}

/** What operators ordered of a member: by whom, until when and why. */
const ordersOf = member => [['maintenance', 'put into node maintenance'], ['fence', 'manually fenced']].filter(([key]) => member.raft?.[key]).map(([key, words]) => {
  const { by, until, reason } = member.raft[key];
  return `${words}${by ? ` by ${by}` : ''}${until ? ` until ${clock(Date.parse(until))}` : ''}${reason ? `: ${reason}` : ''}`;
});

/** The state of a member. A state that is not known to be the present one comes with its age. */
function statusOf(member, seen) {
  const { outdated_ms: outdated, lease_age_ms: leaseAge } = seen.explain;
  if (member.state === 'absent') return `absent since ${clock(Date.parse(member.raft.absent_since))}`;
  if (member.state === 'unknown') return outdated ? `unknown for ${duration(outdated)}` : 'unknown';
  return isSilent(member, seen) ? `not reporting; state ${duration(leaseAge)} ago: ${member.state}` : member.state;
}

function card(member, upstream, { lease, phase, takeover, reached, status, silent }) {
  const absent = member.state === 'absent', job = member.raft?.job;
  const trouble = silent || problemsOf(member).length > 0 || !['running', 'streaming'].includes(member.state);
  return el(`article.node${isLeader(member) ? '.leader' : ''}${absent ? '.absent' : trouble ? '.trouble' : ''}`, {
    'data-key': member.name, 'data-from': !isLeader(member) && upstream?.name, 'data-state': member.state,
    'data-lag': typeof member.replay_lag === 'number' && !absent ? member.replay_lag : null, 'data-sync': /sync|quorum/.test(member.role),
  },
  el('h3', null, el('button', { 'data-do': 'node', 'data-name': member.name }, member.name), el('span.role', null, isLeader(member) && phase !== 'led' ? 'being promoted' : roles[member.role] ?? member.role)),
  el('p', null, status, member.timeline && ` · ${silent ? 'last ' : ''}timeline ${member.timeline}`),
  el('p.dim', null, member.host && `${member.host}:${member.port ?? ''}`, member.site && ` · ${member.site}`, member.raft?.voter === false && ' · non-voter'),
  !absent && usageLine(ownStatus.get(member.name) ?? {}),
  isLeader(member) && lease && leaseBar(lease),
  absent && el('p.note', null, silence[reached]),
  member.state === 'streaming' && member.raft?.voter !== false && takeover && !takeover.fit && el('p.note', null, `cannot take over: ${takeover.reason}`),
  ordersOf(member).map(text => el('p.note', null, text)),
  job && el('p.note', null, job), problemsOf(member).map(problem => el('p.note', null, problemText(problem))),
  member.pending_restart && el('p.note', null, 'restart pending'));
}

function usageLine({ free_bytes: free, connections, max_connections: most }) {
  const parts = [free !== undefined && `${bytes(free)} free`, most && `${connections} of ${most} connections`].filter(Boolean);
  return parts.length > 0 && el('p.dim', { 'data-usage': '' }, parts.join(' · '));
}

/** Counted from the age that the node has measured, so no two clocks are compared. */
function leaseBar(lease) {
  if (lease.unbounded) return el('p.lease', null, 'non-expiring lease (cluster pause)');
  const left = lease.ttl - (performance.now() - lease.renewedAt);
  return el('p.lease', { 'data-lease': '' },
    el('svg', { viewBox: '0 0 100 4', preserveAspectRatio: 'none', 'aria-hidden': true },
      el('rect.rail', { width: 100, height: 4 }), el('rect.fill', { width: Math.max(0, left / lease.ttl * 100).toFixed(1), height: 4 })),
    el('span', null, left > 0 ? `lease ${(left / 1000).toFixed(1)} s` : `lease expired ${(-left / 1000).toFixed(1)} s ago`));
}

function drawEdges() {
  // Beside each other as long as the cards stay readable, else below each other.
  const columns = byId('columns'), count = columns.children.length;
  columns.classList.toggle('stacked', byId('topology').clientWidth < count * 210 + (count - 1) * 120);
  const frame = byId('topology').getBoundingClientRect(), cards = [...document.querySelectorAll('#columns .node')];
  const isNarrow = columns.classList.contains('stacked');
  const box = card => { const at = card.getBoundingClientRect(); return { left: at.left - frame.left, right: at.right - frame.left, top: at.top - frame.top, bottom: at.bottom - frame.top, middle: (at.top + at.bottom) / 2 - frame.top }; };
  show(byId('edges'), cards.filter(card => card.dataset.from).map(card => {
    const source = cards.find(other => other.dataset.key === card.dataset.from);
    if (!source) return null;
    const from = box(source), to = box(card), flows = card.dataset.state === 'streaming', lag = Number(card.dataset.lag);
    const behind = Number.isNaN(lag) ? 'lag unknown' : lag === 0 ? 'no lag' : `${bytes(lag)} behind`;
    const label = flows ? `${card.dataset.sync !== undefined ? 'sync · ' : ''}${behind}`
      : ['absent', 'unknown'].includes(card.dataset.state) ? '' : 'not streaming';
    // A straight end, on which the words stand.
    const x = from.left + 10, bend = from.right + Math.min(60, (to.left - from.right) / 2), half = (from.right + bend) / 2;
    return el('g', { 'data-key': card.dataset.key, class: flows ? lag > 16777216 ? 'late' : 'flows' : 'cut' },
      el('path', { d: isNarrow ? `M${x} ${from.bottom}V${to.middle}H${to.left}` : `M${from.right} ${from.middle}C${half} ${from.middle} ${half} ${to.middle} ${bend} ${to.middle}H${to.left}` }),
      el('path.tip', { d: `M${to.left - 6} ${to.middle - 3.5}L${to.left} ${to.middle}L${to.left - 6} ${to.middle + 3.5}` }),
      label && el('text', isNarrow ? { x: to.left + 2, y: to.top - 5 } : { x: to.left - 10, y: to.middle - 6, 'text-anchor': 'end' }, label));
  }));
}

/** How many voters may still fail. Of members the cluster itself knows who is silent; a witness is asked. */
function quorumOf(seen) {
  const { cluster, state, explain, reached } = seen;
  const voters = Object.entries(state.peers).filter(([, peer]) => peer.voter !== false).map(([name, peer]) => {
    const member = cluster.members.find(other => other.name === name);
    return { name, up: peer.kind === 'witness' ? reached[name] !== false : !!member && !isSilent(member, seen) };
  }).sort((a, b) => b.up - a.up || a.name.localeCompare(b.name));
  const needed = Math.floor(voters.length / 2) + 1, up = voters.filter(voter => voter.up).length, spare = up - needed;
  return { voters, needed, up, spare, lost: explain.now.kind === 'NoQuorum' || spare < 0 };
}

function showQuorum(seen) {
  const { voters, needed, up, spare, lost } = quorumOf(seen), limit = seen.explain.failover_limit;
  show(byId('quorum'),
    el(`div.votes${lost ? '.bad' : spare === 0 || up < voters.length ? '.warn' : ''}`, { role: 'img', 'aria-label': `${up} of ${voters.length} voters report, ${needed} are needed` },
      voters.map((voter, i) => [el(`span${voter.up ? '.up' : ''}`, { title: `${voter.name} ${voter.up ? 'reports' : 'is absent'}` }, voter.name), i + 1 === needed && el('i')])),
    el('p', null, el('strong', null, lost ? 'No quorum: no failover is possible.' : spare > 0 ? `The quorum survives ${spare} more ${spare > 1 ? 'failures' : 'failure'}.` : 'One more failure loses the quorum.'),
      el('span.dim', null, ` ${up} of ${voters.length} reporting, ${needed} needed`)),
    !lost && !!limit && limit.failures < spare && el('p', null,
      `A failover survives ${limit.failures} ${limit.failures === 1 ? 'failure' : 'failures'}. To tolerate ${limit.quorum_failures}, ${limit.remedy}.`));
}
