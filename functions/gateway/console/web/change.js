// Changes alerts without leaving the page, says what was changed, and undoes it. The queue and the page of an alert use it.

import { removeFromDraft, returnToDraft, saveDraft, showDrafts } from '/assets/drafts.js';

const $ = (id) => document.getElementById(id);
const listKey = 'aurora-list', reasonsKey = 'aurora-reasons';
const maxPast = 50; // number of changes that can be undone

/** Closes the open menu and returns to its button. Returns false if no menu is open. */
export function closeMenu() {
  const menu = document.querySelector('.menu[open]');
  if (!menu) return false;
  menu.open = false;
  menu.querySelector('summary').focus();
  return true;
}

/** Keeps the list that the person sees, for the pages of its alerts. */
export const remember = (list) => localStorage.setItem(listKey, JSON.stringify(list));

/** Returns the list that the person saw last. */
export function remembered() {
  try { return JSON.parse(localStorage.getItem(listKey)); } catch { return null; }
}

function readReasons() {
  try { return JSON.parse(localStorage.getItem(reasonsKey)) ?? []; } catch { return []; }
}

function showReasons(added) {
  const all = [...new Set([added, ...readReasons()].filter(Boolean))].slice(0, 8);
  localStorage.setItem(reasonsKey, JSON.stringify(all));
  $('reasons')?.replaceChildren(...all.map((value) => Object.assign(document.createElement('option'), { value })));
}

/**
 * Makes the menu that closes alerts usable by keyboard: Enter leads from the reason to the choices, the arrows lead from one
 * choice to the next, and the first letter of a choice presses it.
 */
function closingKey(e, menu) {
  if (e.isComposing || e.ctrlKey || e.metaKey || e.altKey) return;
  const reason = menu.querySelector('[name=reason]'), choices = [...menu.querySelectorAll('button')], i = choices.indexOf(e.target);
  const letter = i >= 0 && choices.find((b) => b.textContent[0].toLowerCase() === e.key);
  const does = letter ? () => letter.click()
    : e.target === reason && e.key === 'Enter' ? () => choices[0].focus()
    : i >= 0 && e.key === 'ArrowDown' ? () => (choices[i + 1] ?? choices[i]).focus()
    : i >= 0 && e.key === 'ArrowUp' ? () => (choices[i - 1] ?? reason).focus() : null;
  if (!does) return;
  e.preventDefault();
  does();
}

export class Changes {
  #past = []; // how to undo the last changes: for each one a list of requests
  #rowsOf; #done;
  #queue = Promise.resolve(); // one change after the other, in the order of the keys

  /** rowsOf returns the elements of alerts by ID, and done runs after a change with the IDs of the changed alerts. */
  constructor({ rowsOf, done }) { this.#rowsOf = rowsOf; this.#done = done; }

  /** Shows a text in the fixed place for results, with buttons after it. */
  say(text, wrong = false, ...buttons) {
    const said = document.createElement('span');
    said.textContent = text;
    if (wrong) said.className = 'failed';
    $('outcome').replaceChildren(said, ...buttons);
  }

  #button(text, run) {
    const b = document.createElement('button');
    b.type = 'button';
    b.className = 'quiet';
    b.textContent = text;
    b.addEventListener('click', run);
    return b;
  }

  /** Sends a change. Returns the IDs of the changed alerts, or null if the result is unknown. */
  #send(path, ids, fields, again) {
    const result = this.#queue.then(() => this.#sendNow(path, ids, fields, again));
    this.#queue = result;
    return result;
  }

  async #sendNow(path, ids, fields, again) {
    const form = new URLSearchParams(ids.map((id) => ['id', id]));
    for (const [name, value] of Object.entries(fields)) form.set(name, value);
    form.set('part', 'live');
    this.say('Saving …');
    try {
      const response = await fetch(path, { method: 'POST', body: form, signal: AbortSignal.timeout(15_000) });
      if (response.redirected) { // the site needs the name of the person first
        location.href = `/person?next=${encodeURIComponent(location.pathname + location.search)}`;
        return null;
      }
      const result = document.createElement('div');
      result.innerHTML = await response.text();
      const said = result.querySelector('[data-failed]');
      if (!response.ok || !said) {
        this.say(`Not saved: ${result.querySelector('p')?.textContent ?? response.statusText}`, true);
        return null;
      }
      const failed = said.dataset.failed.split(' '), owned = said.dataset.owned.split(' ').filter(Boolean);
      this.say(said.textContent, said.classList.contains('failed'));
      if (owned.length) $('outcome').append(this.#button('Take over', () => this.#assign(owned, { take_over: '1' })));
      if (said.textContent.startsWith('Not changed')) return [];
      return ids.map((id) => id.split('@')[0]).filter((id) => !failed.includes(id));
    } catch {
      this.say('Change not confirmed: the site did not answer. Check the alert when the site is back.', true, this.#button('Try again', again));
      return null;
    }
  }

  #offerUndo(requests) {
    if (!requests.length) return;
    this.#past = [...this.#past.slice(1 - maxPast), requests];
    $('outcome').append(this.#button('Undo', () => this.undo()));
  }

  /** Sets the status of alerts. */
  async status(status, reason, rows) {
    if (!rows.length) return;
    const before = new Map(rows.map((r) => [r.dataset.id, r.dataset.status]));
    const seen = rows.map((r) => r.dataset.seen ?? r.querySelector('input').value);
    const changed = await this.#send('/alerts/status', seen, { status, reason }, () => this.status(status, reason, rows));
    if (!changed?.length) return;
    showReasons(reason);
    const previous = Map.groupBy(changed, (id) => before.get(id));
    this.#offerUndo([...previous].filter(([was]) => was !== status)
      .map(([was, ids]) => ['/alerts/status', ids, { status: was, reason: 'Undone' }]));
    this.#done(changed);
  }

  /** Makes the person the owner of alerts. */
  assign(rows) { if (rows.length) return this.#assign(rows.map((r) => r.dataset.id), {}); }

  /** Sets another owner; an empty one means nobody. */
  own(owner, rows) { return this.#assign(rows.map((r) => r.dataset.id), { owner, take_over: '1' }); }

  async #assign(ids, fields) {
    const before = new Map(this.#rowsOf(ids).map((r) => [r.dataset.id, r.dataset.owner ?? '']));
    const changed = await this.#send('/alerts/timeline', ids, { kind: 'owner', ...fields }, () => this.#assign(ids, fields));
    if (!changed?.length) return;
    const previous = Map.groupBy(changed, (id) => before.get(id) ?? '');
    this.#offerUndo([...previous].map(([owner, of]) => ['/alerts/timeline', of, { kind: 'owner', owner, take_over: '1' }]));
    this.#done(changed);
  }

  /** Undoes the last change that was not undone yet. */
  async undo() {
    await this.#queue; // the last change may not be saved yet
    const requests = this.#past.pop();
    if (!requests) { this.say('Nothing to undo.'); return; }
    let undone = [];
    for (const [path, ids, fields] of requests) {
      const changed = await this.#send(path, ids, fields, () => this.undo());
      if (changed === null) { this.#past.push(requests); return; }
      undone = [...undone, ...changed];
    }
    this.say(undone.length === 1 ? 'Undone for 1 alert.' : `Undone for ${undone.length} alerts.`);
    if (this.#past.length) $('outcome').append(this.#button('Undo the change before', () => this.undo()));
    this.#done(undone);
  }

  /** Adds a note to an alert. If the site does not confirm it, the text is a draft again. */
  async note(id, text) {
    removeFromDraft(id, text);
    const changed = await this.#send('/alerts/timeline', [id], { kind: 'note', text }, () => this.note(id, text));
    if (changed?.length) this.#done(changed); else returnToDraft(id, text);
  }

  /** Sends a note form. Its field keeps the focus, so that further text does not run as shortcuts. */
  #submitNote(form) {
    const { id, text } = form.elements;
    if (!text.value.trim()) return;
    this.note(id.value, text.value);
    form.closest('dialog')?.close();
  }

  /** Sends the forms of the page without leaving it. The function chosen returns the alerts of the bar below the list. */
  start(chosen) {
    showReasons('');
    for (const form of document.querySelectorAll('[data-note]')) if (form.elements.text.value) saveDraft(form); // typed before the start
    showDrafts();
    document.addEventListener('input', (e) => { if (e.target.form?.matches('[data-note]')) saveDraft(e.target.form); });
    document.addEventListener('submit', (e) => {
      const form = e.target, button = e.submitter;
      if (button?.matches('[data-leave]')) return; // it opens another page
      if (form.matches('[data-note]')) { e.preventDefault(); this.#submitNote(form); return; }
      if (!form.matches('[data-change], #bulk')) return;
      e.preventDefault();
      const rows = form.matches('#bulk') ? chosen() : this.#rowsOf([form.elements.id.value.split('@')[0]]);
      const menu = button?.closest('.menu');
      if (button?.value === 'owner') { this.assign(rows); return; }
      if (!button?.value) return;
      const reason = menu?.querySelector('[name=reason]');
      if (button.value === 'false_positive' && !reason.value.trim()) { reason.focus(); this.say('Give a reason for a false positive.', true); return; }
      if (menu) menu.open = false;
      this.status(button.value, reason?.value.trim() ?? '', rows);
      if (reason) reason.value = '';
    });
    document.addEventListener('change', (e) => {
      const form = e.target.closest('form.set');
      if (!form) return;
      const rows = this.#rowsOf([form.elements.id.value.split('@')[0]]);
      if (e.target.name === 'status') this.status(e.target.value, '', rows); else this.own(e.target.value, rows);
    });
    document.addEventListener('click', (e) => {
      if (e.target.closest('#bulk [data-do=assign]')) this.assign(chosen());
      const copy = e.target.closest('[data-copy], [data-copy-of]');
      if (copy) {
        navigator.clipboard.writeText(copy.dataset.copy ?? $(copy.dataset.copyOf).textContent)
          .then(() => this.say('Copied.'), () => this.say('Not copied: the browser does not allow it.', true));
      }
    });
    document.addEventListener('keydown', (e) => {
      const menu = e.target.closest?.('.closing[open]');
      if (menu) closingKey(e, menu);
      if (e.key === 'Enter' && (e.ctrlKey || e.metaKey) && e.target.closest?.('[data-note]')) e.target.form.requestSubmit();
    });
  }
}
