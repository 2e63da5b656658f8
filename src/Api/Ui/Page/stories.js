// Every change of leadership that the log still tells, newest first: how long each phase took, and on a click the whole story.

const phases = [
  ['request_to_vacancy_ms', 'shutdown of the old primary', 'p0'], ['last_renewal_to_vacancy_ms', 'wait for lease expiry', 'p0'],
  ['loss_to_vacancy_ms', 'loss of the old primary to the election', 'p0'], ['vacancy_to_first_stand_ms', 'first candidate', 'p1'],
  ['first_stand_to_elected_ms', 'election', 'p2'], ['elected_to_promoted_ms', 'promotion', 'p3'],
];
const causes = {
  LeaseExpired: 'lease expired', Switchover: 'switchover', Failover: 'manual failover', Shutdown: 'shut down', PromotionFailed: 'promotion failed', StartFailed: 'did not start',
  DiskTrouble: 'disk problem', StandbysDetached: 'standbys disconnected', Adopted: 'data adopted', DataReverted: 'data went back in time',
  Stalled: 'leader stalled', Fenced: 'manual fence',
};

const losses = { Known: ['bad', 'data was lost'], Possible: ['warn', 'possible data loss'] };

const keyOf = story => String(story.vacancy ?? story.epoch ?? story.steps[0]?.unix_ms);

/** Adds the time before the election that neither a request nor a lease expiry explains. */
function withLoss(story) {
  const measured = phases.reduce((sum, [key]) => sum + (story.phases[key] ?? 0), 0), rest = (story.phases.without_primary_ms ?? 0) - measured;
  const isUnmeasured = story.steps[0]?.id === 0 || story.phases.request_to_vacancy_ms == null;
  return isUnmeasured && rest > 0 ? { ...story, phases: { ...story.phases, loss_to_vacancy_ms: rest } } : story;
}

function showStories({ explain }) {
  const stories = explain.changes.map(withLoss), startOf = story => story.steps[0]?.unix_ms ?? 0;
  const lengthOf = story => phases.reduce((sum, [key]) => sum + (story.phases[key] ?? 0), 0), longest = Math.max(1, ...stories.map(lengthOf));
  // Unless the node knows that the last leader still leads, that is certain only up to its last lease renewal.
  const leads = !!stories[0]?.to && explain.now.leader === stories[0].to, silence = leads ? 0 : explain.lease_age_ms || 0;
  const lastEnd = Date.now() - silence;
  show(byId('legend'), stories.length ? [['p0', 'shutdown or lease expiry'], ['p1', 'first candidate'], ['p2', 'election'], ['p3', 'promotion']].map(([kind, text]) => el(`span.key.${kind}`, null, text)) : 'No leader changes yet.');
  show(byId('reigns'), stories.length > 1
    && band(stories.map(story => ({ story, from: startOf(story), won: startOf(story) + lengthOf(story) })), lastEnd));
  show(byId('stories'), stories.map((story, i) => {
    const led = duration(Math.max(0, (i ? startOf(stories[i - 1]) : lastEnd) - startOf(story) - lengthOf(story)));
    const reign = !story.to ? i ? 'no leader was elected' : 'no leader is elected yet'
      : i ? `${story.to} was leader for ${led}`
      : leads ? `${story.to} has been leader for ${led}`
      : `${story.to} was leader for at least ${led}, until its last known lease renewal at ${clock(lastEnd)}`;
    const [lossColour, loss] = losses[story.loss.kind] ?? [];
    return el('li', { 'data-key': keyOf(story) },
      el('details', null,
        el('summary', null,
          el('time', { datetime: new Date(startOf(story)).toISOString() }, clock(startOf(story))),
          el('span.who', null, story.from && `${story.from} → `, el('strong', null, story.to ?? 'no leader')),
          el('span.cause', null, story.cause ? causes[story.cause] ?? story.cause : 'new cluster',
            loss && el(`strong.loss.${lossColour}`, null, ` ${loss}`)),
          bar(story, longest),
          el('span.gap', null, story.phases.without_primary_ms != null ? `${duration(story.phases.without_primary_ms)} without a primary${story.outage_note ? ', plus the stall' : ''}` : story.from ? '' : 'first leader')),
        story.steps.length ? tell(story) : null),
      el('p.reign', null, reign));
  }));
}

/** Who led when, to scale; the list below has the same for the keyboard. */
function band(reigns, lastEnd) {
  const end = Date.now(), begin = Math.min(reigns.at(-1).from, end - 1), at = ms => Math.max(0, Math.min(100, (ms - begin) / (end - begin) * 100));
  return [el('svg', { width: '100%', height: 24, 'aria-hidden': true }, reigns.map(({ story, from, won }, i) => {
    const until = i ? reigns[i - 1].from : lastEnd, wide = Math.max(0, at(until) - at(won));
    return [
      story.to && el(`svg.reign${i ? '' : '.now'}`, { x: `${at(won).toFixed(3)}%`, width: `${wide.toFixed(3)}%`, height: 24, 'data-do': 'story', 'data-name': keyOf(story) },
        el('title', null, `${story.to}, ${duration(Math.max(0, until - won))}`), el('rect', { width: '100%', height: 24 }), wide > 1.2 * story.to.length && el('text', { x: 7, y: 16 }, story.to)),
      story.from && el('rect.gap', { x: `${at(from).toFixed(3)}%`, width: `${Math.max(0.2, at(won) - at(from)).toFixed(3)}%`, height: 24 }),
    ];
  })), axis('x', [clock(begin), 'now'])];
}

function bar(story, longest) {
  let x = 0;
  return el('svg.phases', { viewBox: '0 0 100 8', preserveAspectRatio: 'none', 'aria-hidden': true }, phases.map(([key, text, kind]) => {
    const ms = story.phases[key];
    if (!ms) return null;
    // One thousandth is still to be seen.
    const width = Math.max(0.6, ms / longest * 98), part = el(`rect.${kind}`, { x: x.toFixed(2), width: width.toFixed(2), height: 8 }, el('title', null, `${text}: ${duration(ms)}`));
    x += width;
    return part;
  }));
}

function tell(story) {
  const zero = story.steps[0].unix_ms, plus = ms => `${ms < 0 ? '-' : '+'}${(Math.abs(ms) / 1000).toFixed(3)}`;
  const part = (title, ...content) => [el('h4', null, title), ...content];
  const times = [...phases, ['promoted_to_checkpointed_ms', 'promotion to the first checkpoint'], ['promoted_to_all_streaming_ms', 'promotion until all members stream'], ['without_primary_ms', 'without a primary, at most']];
  return el('div.story', null,
    el('p', null, story.headline),
    !story.complete && el('p.dim', null, 'The event log no longer contains the first events of this change.'),
    part('What happened', el('table.steps', null, el('tbody', null, story.steps.map(step => el('tr', null, el('td', null, clock(step.unix_ms, true)), el('td', null, plus(step.unix_ms - zero)), el('td', null, step.sentence)))))),
    story.candidates.length > 0 && part('Candidates', el('div.wide', null, el('table', null,
      el('thead', null, el('tr', null, ['member', 'result', 'timeline', 'end of WAL', 'priority', 'reason'].map(title => el('th', null, title)))),
      el('tbody', null, story.candidates.map(one => el('tr', null, [one.node, one.node === story.to ? 'won' : one.eligible ? 'eligible' : one.rule === 'election.declined' ? 'declined' : 'not eligible',
        ...one.timeline ? [one.timeline, one.end_of_wal, one.failover_priority] : ['', '', ''], one.node === story.to ? '' : one.reason].map(cell => el('td', null, cell)))))))),
    story.decision && part(`Why ${story.to} was elected`, el('p', null, story.decision.sentence)),
    part('Duration', el('table', null, el('tbody', null, times.filter(([key]) => story.phases[key] != null).map(([key, text]) => el('tr', null, el('td', null, text), el('td.number', null, duration(story.phases[key]))))))),
    story.outage_note && el('p.note', null, story.outage_note),
    story.from && part('Data loss assessment', el('p', null, story.loss.sentence)),
    (story.former || story.followers.length > 0) && part('Other members',
      story.former && el('p', null, `${story.former.node}: ${story.former.sentence}`),
      story.followers.map(one => el('p', null, `${one.node}: ${one.streaming_unix_ms ? `started streaming (${plus(one.streaming_unix_ms - zero)} s)` : `not streaming yet${one.note ? `: ${one.note}` : ''}`}`))));
}
