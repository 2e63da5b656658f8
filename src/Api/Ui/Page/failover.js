// The dialog of a manual failover. The node decides which requests are possible, and what each one loses.

/** An agent of 0.6.0 sends no offer. */
const offerOf = ({ state, explain }) => explain.handover ?? {
  kind: state.leader ? 'Switchover' : 'Failover',
  choices: explain.now.next_steps?.filter(step => step.kind.startsWith('Failover')),
};

function consent(name, text) {
  const box = el('input', { type: 'checkbox', name });
  return { box, row: el('p', { hidden: true }, el('label', null, box, ` ${text}`)) };
}

function failover() {
  const { now, takeover } = seen.explain, { kind, choices = [] } = offerOf({ explain: seen.explain, state: seen.state });
  const situation = el('p', null, `${now.headline}. ${now.outlook ?? ''}`);
  const refused = el('ul.dim', null, takeover.filter(one => !one.fit && !choices.some(step => step.member === one.name))
    .map(one => el('li', null, `${one.name} cannot take over: ${one.reason}`)));
  if (!choices.length) {
    const refusal = kind ? 'No member can be promoted now.' : 'No switchover or failover is possible now.';
    return openDialog('Failover', situation, el('p.bad', null, refusal), refused);
  }
  const holder = choices.find(step => step.revokes)?.revokes;
  const loss = consent('loss', 'This member may lack acknowledged commits. Promote it, and accept their loss.');
  const stopped = consent('stopped', `PostgreSQL is stopped on ${holder}, or its host is powered off. `
    + 'Revoke its lease. If PostgreSQL still runs there, this causes split brain and data loss.');
  stopped.row.hidden = !holder;
  const chosenStep = () => choices.find(step => step.member === chosen());
  const change = () => {
    loss.row.hidden = chosenStep().kind !== 'FailoverWithDataLoss';
    loss.box.checked = false;
  };
  const options = el('div', { change }, choices.map(step => el('p', null, el('label', null,
    el('input', { type: 'radio', name: 'candidate', value: step.member }),
    ` ${step.purpose[0].toUpperCase()}${step.purpose.slice(1)}: ${step.loss || 'no acknowledged commit is lost'}.`))));
  openDialog('Failover', situation,
    ...(now.undone_restores ?? []).map(one => el('p.notice.warn', null, `Warning: ${one.message}`)),
    options, refused, loss.row, stopped.row,
    confirmation(seen.cluster.scope, 'Promote', reason => {
      const step = chosenStep();
      const missing = !step ? 'Choose a member first.'
        : !loss.row.hidden && !loss.box.checked ? 'Accept the loss first.'
        : holder && !stopped.box.checked ? `Confirm first that PostgreSQL is stopped on ${holder}.`
        : null;
      return missing ? { status: 0, text: missing } : takeStep(step, reason);
    }));
}

async function takeStep(step, reason) {
  const post = (path, body) => ask(path, { method: 'POST', reason, body, patience: 90000 });
  if (step.revokes) {
    // A replica may have reconnected to the leader while the dialog was open.
    const { handover } = await read('explain?limit=0');
    if (!handover?.choices?.some(other => other.command === step.command))
      return { status: 0, text: 'The situation has changed, so nothing was done. Close the dialog, and open it again.' };
    const answer = await post('raft/expire', { leader: step.revokes });
    if ([401, 403].includes(answer.status))
      return { status: 0, text: `This browser may not revoke a lease, so nothing was done. Run on a member: ${step.command}` };
    if (answer.status !== 200 || step.kind === 'ExpireLease') return answer;
  }
  return post('failover', { candidate: step.member, ...(step.kind === 'FailoverWithDataLoss' && { accept_data_loss: true }) });
}
