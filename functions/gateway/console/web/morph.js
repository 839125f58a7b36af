// Updates a part of the page to match new HTML and changes only what differs, so that focus, selection and scroll position
// are kept. Elements with the same id, or siblings with the same data-key, are the same element, even if they have moved.

const local = new Set(['open', 'hidden']); // attributes that updates do not change on elements with data-own

// The property id is no use here: for a form with a field named "id", it returns that field.
const idOf = (node) => node.getAttribute?.('id') ?? node.getAttribute?.('data-key');

/** Removes a node and returns the next one. An open menu and the error of a field stay, because somebody may be typing. */
function drop(node) {
  const next = node.nextSibling;
  if (!node.matches?.('.menu[open], #too-long')) node.remove();
  return next;
}

export function morph(from, to) {
  if (from.nodeType !== to.nodeType || from.nodeName !== to.nodeName || from.nodeName === 'TEMPLATE') {
    from.replaceWith(to);
    return;
  }
  if (from.nodeType !== Node.ELEMENT_NODE) {
    if (from.nodeValue !== to.nodeValue) from.nodeValue = to.nodeValue;
    return;
  }
  if (from.hasAttribute('data-keep')) return;
  for (const { name, value } of [...to.attributes]) {
    if (from.getAttribute(name) !== value && !(local.has(name) && from.hasAttribute('data-own'))) from.setAttribute(name, value);
  }
  for (const { name } of [...from.attributes]) {
    if (!to.hasAttribute(name) && !(local.has(name) && from.hasAttribute('data-own'))) from.removeAttribute(name);
  }
  const choice = from.matches('[data-change] select') ? to.value : null;
  children(from, to);
  if (choice !== null && from.value !== choice) from.value = choice; // it shows the stored value, not the last choice
}

function children(from, to) {
  const known = new Map();
  for (const c of from.children) if (idOf(c)) known.set(idOf(c), c);
  const wanted = new Set();
  for (const c of to.children) if (idOf(c)) wanted.add(idOf(c));
  let at = from.firstChild;
  for (const next of [...to.childNodes]) {
    // Remove deleted nodes first, so that the others stay in place: an element that moves loses the focus.
    while (at && (idOf(at) || known.has(idOf(next))) && !wanted.has(idOf(at))) at = drop(at);
    const same = idOf(next) ? known.get(idOf(next)) : at && !idOf(at) && at.nodeName === next.nodeName ? at : null;
    if (!same) {
      from.insertBefore(next, at);
    } else if (same === at) {
      at = at.nextSibling;
      morph(same, next);
    } else {
      from.insertBefore(same, at);
      morph(same, next);
    }
  }
  while (at) at = drop(at);
}
