// What the page is made of. Whatever the cluster says becomes text, never markup.

const SVG = 'http://www.w3.org/2000/svg';
const drawn = new Set(['svg', 'path', 'rect', 'line', 'polyline', 'text', 'title', 'g']);

/** Makes an element: 'tag.class.class', attributes (functions become listeners; null and false are left out), children. */
function el(what, attributes, ...children) {
  const [tag, ...classes] = what.split('.');
  const made = drawn.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag);
  if (classes.length) made.setAttribute('class', classes.join(' '));
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (typeof value === 'function') made.addEventListener(name, value);
    else if (value !== null && value !== undefined && value !== false) made.setAttribute(name, value === true ? '' : value);
  }
  made.append(...nodesOf(children));
  return made;
}

function nodesOf(children) {
  return children.flat(9).filter(child => child !== null && child !== undefined && child !== false)
    .map(child => child instanceof Node ? child : document.createTextNode(child));
}

/**
 * Makes a part of the page show these children, by changing what is there already: who has the focus, selects text or opened a story keeps it although the
 * page is drawn every second. Elements with the same data-key are the same thing.
 */
function show(target, ...children) {
  nodesOf(children).forEach((wanted, i) => {
    let old = target.childNodes[i];
    const key = wanted.dataset?.key;
    if (key !== undefined && old?.dataset?.key !== key) {
      const moved = [...target.children].find(child => child.dataset.key === key);
      if (moved) target.insertBefore(moved, old);
      else target.insertBefore(wanted, old ?? null);
      old = target.childNodes[i];
    }
    if (old === wanted) return;
    if (!old) target.append(wanted);
    else if (old.nodeName !== wanted.nodeName || old.dataset?.key !== key) old.replaceWith(wanted);
    else if (old.nodeType === Node.TEXT_NODE) { if (old.data !== wanted.data) old.data = wanted.data; }
    else {
      for (const { name } of [...old.attributes]) if (name !== 'open' && !wanted.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of wanted.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      show(old, ...wanted.childNodes);
    }
  });
  const count = nodesOf(children).length;
  while (target.childNodes.length > count) target.lastChild.remove();
}

const byId = id => document.getElementById(id);

/** Bytes in PostgreSQL's units. */
function bytes(count) {
  let at = 0;
  for (; Math.abs(count) >= 1000 && at < 4; at++) count /= 1024;
  return `${count.toFixed(at && Math.abs(count) < 10 ? 1 : 0)} ${['B', 'kB', 'MB', 'GB', 'TB'][at]}`;
}

/** A duration in milliseconds, as exact as one wants to read it. */
function duration(ms) {
  const s = ms / 1000;
  if (s < 60) return `${s.toFixed(s < 10 ? 2 : 1)} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min ${Math.floor(s % 60)} s`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor(s % 3600 / 60)} min`;
  return `${Math.floor(s / 86400)} d ${Math.floor(s % 86400 / 3600)} h`;
}

/** A time as the agent prints it: 2026-12-27 19:50:25 UTC. With exact, only the time of day, with milliseconds. */
function clock(unixMs, exact = false) {
  const iso = new Date(unixMs).toJSON();
  if (!iso) return 'an invalid time';
  return `${exact ? iso.slice(11, 23) : iso.slice(0, 19).replace('T', ' ')} UTC`;
}
