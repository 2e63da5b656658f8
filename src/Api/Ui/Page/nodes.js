// Whom the page asks. It begins with the node that it came from, and goes on with another when that one dies or is cut off.

const home = new URL('..', location.href).href;
let at = home;
let others = [];
/** The page's security policy admits only the nodes that the cluster had when the page was loaded. */
const admitted = document.documentElement.dataset.peers.split(' ').filter(Boolean);
/** Those of them without PostgreSQL: they cannot check parameters, and refuse changes of them. */
let witnesses = [];
/** none: the API asks for no credentials; wanted; given; refused: this address may only read; unknown and asked until the API said so. */
let account = { is: 'unknown', header: null, why: '' };

/** Asks a node; throws only when it does not answer. */
async function ask(path, {
  method = 'GET', body = undefined, version = undefined, reason = undefined, addressee = undefined,
  base = at, patience = 3000, header = account.header,
} = {}) {
  if (!isAdmitted(base)) throw new Error('This page is older than that node. Reload the page.');
  const headers = {};
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  if (version) headers['If-Match'] = version;
  if (reason) headers['Raft-Reason'] = encodeURIComponent(reason);
  if (addressee) {
    headers['Raft-Cluster'] = encodeURIComponent(addressee.cluster);
    headers['Raft-Member'] = encodeURIComponent(addressee.member);
  }
  // The configuration has masks for an anonymous reader.
  if (header && (method !== 'GET' || path === 'config')) headers.Authorization = header;
  const answer = await fetch(base + path, {
    method, headers, body: body === undefined ? undefined : JSON.stringify(body), cache: 'no-store', redirect: 'error', signal: AbortSignal.timeout(patience),
    // A client certificate goes along over HTTPS; the user is only sent by the header above. Other nodes get none: before a change browsers ask them without it whether
    // this page may (Fetch standard), which a node that requires one does not answer, and people would have to choose one for each node in the middle of a failover.
    credentials: location.protocol === 'https:' && base === home ? 'same-origin' : 'omit',
  });
  const text = await answer.text();
  return { status: answer.status, text, version: answer.headers.get('ETag'), notes: answer.headers.get('Raft-Note'), code: answer.headers.get('Raft-Code'), json: () => JSON.parse(text) };
}

/** A document; throws when there is none. */
async function read(path, options) {
  const answer = await ask(path, options);
  if (answer.status !== 200) throw new Error(`${path}: ${answer.status} ${answer.text}`);
  return answer.json();
}

/** Changes of the cluster are made with these rights. Nothing is changed by asking. */
async function learnRights(header = account.header) {
  if (account.is === 'unknown') account = { ...account, is: 'asked' };
  try {
    const answer = await ask('config/check', { method: 'POST', body: {}, header, patience: 15000 });
    account = answer.status === 403 || answer.code === 'access.no_rule' ? { is: 'refused', header: null, why: answer.text }
      : answer.status === 401 ? { is: 'wanted', header: null, why: answer.text }
      : { is: header ? 'given' : 'none', header, why: '' };
  } catch {
    account = { is: 'unknown', header: null, why: 'The node did not respond.' };
  }
  return account;
}

const mayChange = () => account.is === 'none' || account.is === 'given';

/** As the browser writes it, so that it can be compared with the address of this page. */
// With managed TLS, a node that advertises HTTP also serves HTTPS.
const apiOf = peer => peer.api_url.replace(/^http:/, location.protocol);
const urlOf = peer => new URL(apiOf(peer).replace(/\/*$/, '/'), home).href;
const isAdmitted = url => [home, ...admitted.map(one => urlOf({ api_url: one }))].some(one => new URL(one).host === new URL(url).host);

function rememberOthers(state) {
  const known = Object.values(state.peers);
  // A starting agent learns of the nodes one by one. Without a new policy, the page could not go on with another node.
  const needsPolicy = admitted.length < Math.min(3, known.length);
  if (needsPolicy && at === home && !document.querySelector('dialog[open]')) location.reload();
  others = known.map(urlOf).filter(isAdmitted);
  witnesses = Object.values(state.peers).filter(peer => peer.kind === 'witness').map(urlOf);
}

const otherUrls = () => [...new Set([home, ...others])].filter(url => url !== at);
const status = url => read('patroni', { base: url, patience: 1500 });
const first = (from, test) => Promise.any(from.map(async url => await test(url) ? url : Promise.reject())).catch(() => null);
const sees = async url => (await status(url)).raft.leader;
const seeingDataNode = () => first(otherUrls().filter(url => !witnesses.includes(url)), sees);

/** A witness that was turned to is left for a node that can do more; another witness cannot. */
async function leaveWitness() {
  at = await seeingDataNode() ?? at;
}

/**
 * Goes on with another node: one that sees a leader of the Raft group if there is any, a witness last, and, unless only such a one is wanted, else one that answers. Where this page was
 * opened by a name that the cluster does not know, its nodes let it read nothing: then a node's own page is opened, which can.
 */
async function turnToAnother(onlySeeing) {
  const urls = otherUrls();
  const next = await seeingDataNode() ?? await first(urls.filter(url => witnesses.includes(url)), sees)
    ?? (onlySeeing ? null : await first([at, ...urls], status));
  if (next) {
    const isOther = next !== at;
    at = next;
    return isOther;
  }
  // A page whose node answers, under an address that the cluster knows, has asked everybody: to open another one again and again would not help.
  if (at === home && (!onlySeeing || !others.includes(home))) {
    const reachable = await first(urls, answers);
    if (reachable) location.replace(reachable + 'ui/');
  }
  return false;
}

/** Whether somebody answers there, whatever. */
const answers = url => fetch(url + 'liveness', { method: 'HEAD', mode: 'no-cors', cache: 'no-store', credentials: 'omit', signal: AbortSignal.timeout(1500) }).then(() => true, () => false);

/**
 * Who answers this browser: a witness reports nothing to the cluster, and of a member that is silent this tells whether it lives. Where the browser reaches no other node
 * at all, as behind a tunnel, that tells nothing: then it is undefined.
 */
async function askEverybody(peers) {
  const asked = await Promise.all(Object.entries(peers).filter(([, peer]) => others.includes(urlOf(peer)))
    .map(async ([name, peer]) => ({ name, url: urlOf(peer), up: await answers(urlOf(peer)) })));
  const reaches = asked.some(one => one.up && one.url !== at);
  return Object.fromEntries(asked.map(one => [one.name, one.up || (reaches ? false : undefined)]));
}
