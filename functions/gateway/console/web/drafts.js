// Keeps a draft of each form that changes something, until the site has saved it, the person cancels it or signs out,
// or the tab is closed. A draft includes the choices of its form, because they decide who may read its text.
//
// For each changed field, a draft has its value, its initial value, and the stored value that the person has seen.

import { pageAddress } from '/assets/live.js';

const prefix = 'aurora-draft ';
const sentKey = 'aurora-sent', sentMark = '#sent';
const person = document.querySelector('.who .name')?.textContent.trim() ?? '';
const subjects = ['id', 'alert', 'case', 'follows', 'kind', 'target', 'task']; // hidden fields that identify a form
const types = ['text', 'textarea', 'url', 'email', 'number', 'date', 'select-one', 'checkbox'];
const ignored = ['id', 'confirmed']; // the selection in the queue, and consent
const filled = new WeakMap(); // by field, the key of the draft that it shows

const read = (key) => JSON.parse(sessionStorage.getItem(key)) ?? {};
const isBox = (field) => field.type === 'checkbox';
const nameOf = (field) => (isBox(field) ? `${field.name}=${field.value}` : field.name);
const valueOf = (field) => (isBox(field) ? field.checked : field.value);
const seenOf = ({ form, name }) => form.elements[`was_${name}`] ?? form.elements[`seen_${name}`];

function initialOf(field) {
  if (field.options) return (field.querySelector('[selected]') ?? field.querySelector(':enabled'))?.value ?? '';
  return isBox(field) ? field.defaultChecked : field.defaultValue;
}

function fieldsOf(form) {
  if (form?.method !== 'post' || form.matches('[action^="/settings/"]')) return []; // a draft of a role would look saved
  return [...form.elements].filter((f) => f.name && types.includes(f.type) && !ignored.includes(f.name));
}

/** Returns the key of the draft of a form. Forms that make the same change share a draft, also across pages. */
export function draftKey(form) {
  const path = new URL(form.action).pathname;
  const about = [...form.querySelectorAll('[type=hidden]')]
    .filter(({ name }) => subjects.includes(name) && !(path === '/cases' && name === 'case')) // new with each page
    .map(({ name, value }) => `${name}=${value.split('@')[0]}`); // without the version of an alert
  return prefix + [person, path, form.getAttribute('id'), ...about.sort()].join(' ');
}

/** Stores a draft, and shows it in its forms, except in the one from which it comes. */
function write(key, draft, source) {
  const changed = Object.entries(draft).filter(([, { value, initial }]) => value !== initial);
  if (changed.length) sessionStorage.setItem(key, JSON.stringify(Object.fromEntries(changed)));
  else sessionStorage.removeItem(key);
  for (const form of document.forms) {
    if (form !== source) for (const field of fieldsOf(form)) if (filled.get(field) === key) fill(field, key);
  }
}

function save(form, fields = fieldsOf(form)) {
  if (!fields.length) return;
  const key = draftKey(form), draft = read(key);
  for (const field of fields) {
    const initial = draft[nameOf(field)]?.initial ?? initialOf(field); // after an error, the page has the typed text
    draft[nameOf(field)] = { value: valueOf(field), initial, seen: seenOf(field)?.value };
  }
  write(key, draft, form);
}

function fill(field, key) {
  filled.set(field, key);
  const initial = initialOf(field), seen = seenOf(field);
  let kept = read(key)[nameOf(field)];
  // A value that a link has put into the form has priority.
  if (kept && !seen && !isBox(field) && initial && initial !== kept.initial) kept = null;
  const value = kept?.value ?? initial;
  if (valueOf(field) === value || field.options && ![...field.options].some((o) => o.value === value)) return;
  field[isBox(field) ? 'checked' : 'value'] = value;
  // The site then reports a change that a colleague has made since the draft began.
  if (kept && seen && `${value}`.trim() !== initial) seen.value = kept.seen;
}

/** Fills the fields that are new, or that belong to another alert or case than before. */
export function showDrafts() {
  for (const form of document.forms) {
    const fields = fieldsOf(form), key = fields.length && draftKey(form);
    for (const field of fields) if (filled.get(field) !== key) fill(field, key);
  }
}

const without = (text, start) => (text.startsWith(start) ? text.slice(start.length).trimStart() : text);

function edit(key, name, change) {
  const draft = read(key);
  write(key, { ...draft, [name]: { value: change(draft[name]?.value ?? ''), initial: '' } });
}

/** Removes a text that is being sent from the start of a field. */
export const removeFromDraft = (key, name, text) => edit(key, name, (typed) => without(typed, text));

/** Puts a text that could not be sent before the text that was typed since. */
export function returnToDraft(key, name, text, separator = '\n') {
  edit(key, name, (typed) => [text, typed].filter(Boolean).join(separator));
}

/** Returns the function to call when the site has saved a form. It keeps only the text that was typed meanwhile. */
export function sending(form) {
  const key = draftKey(form), sent = read(key);
  return () => {
    const draft = read(key);
    for (const [name, { value, initial }] of Object.entries(sent)) {
      if (draft[name]?.value === value) delete draft[name];
      else if (draft[name] && initial === '') draft[name].value = without(draft[name].value, value);
    }
    write(key, draft);
  };
}

/** Prepares a form that the browser sends itself. The mark in its address passes the redirect that follows success. */
function leave({ target: form, defaultPrevented }) {
  if (defaultPrevented || form.method !== 'post') return;
  const path = new URL(form.action).pathname;
  if (path === '/sign-out') {
    for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
    return;
  }
  sessionStorage.setItem(sentKey, draftKey(form));
  form.action = `${path}?${new URLSearchParams({ return: pageAddress() })}${sentMark}`;
}

export function start() {
  if (location.hash === sentMark) {
    const isSaved = performance.getEntriesByType('navigation')[0].redirectCount || document.getElementById('progress');
    if (isSaved) {
      sessionStorage.removeItem(sessionStorage.getItem(sentKey));
      history.replaceState(null, '', location.pathname + location.search);
    }
  }
  for (const form of document.forms) {
    save(form, fieldsOf(form).filter((f) => valueOf(f) !== initialOf(f))); // typed before the start
    if (fieldsOf(form).length) form.autocomplete = 'off'; // otherwise the browser restores text that was sent
  }
  showDrafts();
  new MutationObserver(showDrafts).observe(document.body, { subtree: true, childList: true });
  document.addEventListener('input', (e) => save(e.target.form));
  addEventListener('submit', (e) => save(e.target), { capture: true });
  addEventListener('submit', leave);
  document.addEventListener('click', ({ target }) => {
    if (target.matches('form a') && target.textContent === 'Cancel') write(draftKey(target.closest('form')), {});
  });
}
