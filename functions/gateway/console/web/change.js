// Changes alerts without leaving the page, says what was changed, and undoes it. The queue and the page of an alert use it.

import { draftKey, removeFromDraft, returnToDraft } from '/assets/drafts.js';
import { needsSignIn } from '/assets/live.js';
import { alerts, closes, confirm, workOfOthers } from '/assets/question.js';

const $ = (id) => document.getElementById(id);
const listKey = 'aurora-list', reasonsKey = 'aurora-reasons';
const maxPast = 50; // number of changes that can be undone

/** Closes the open menu and returns to its button. Returns false if no menu is open. */
export function closeMenu() {
  const menu = document.querySelector('.menu[open]');
  if (!menu) return false;
  menu.open = false;
  document.activeElement.blur(); // without a selection, the summary is hidden, and the field would read the next key
  menu.querySelector('summary').focus();
  return true;
}

/** Opens a menu, if it exists, and focuses its field. */
export function openMenu(menu) {
  if (!menu) return;
  menu.open = true;
  menu.querySelector('input').focus();
}

/** Loads the names that the field for a colleague suggests. A form for one alert also gets people of peers. */
export async function showPeople(form) {
  const ids = form ? new FormData(form).getAll('id') : [];
  const query = ids.length === 1 ? `?id=${encodeURIComponent(ids[0])}` : '';
  try {
    const response = await fetch(`/alerts/people${query}`, { signal: AbortSignal.timeout(8_000), redirect: 'manual' });
    if (response.ok) $('people').innerHTML = await response.text();
  } catch { /* the field works without suggestions */ }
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
  #versions = new Map(); // by the version of an alert, the one that an own change has made of it
  #saw = new Map(); // by the ID of an alert, its severity and assets when the person turned to it
  #queue = Promise.resolve(); // one change after the other, in the order of the keys

  /** rowsOf returns the elements of alerts by ID, and done runs after a change with the IDs of the changed alerts. */
  constructor({ rowsOf, done }) { this.#rowsOf = rowsOf; this.#done = done; }

  /** Keeps what some rows show now, until the person turns to others. A closure covers only these values. */
  look(rows) { this.#saw = new Map(rows.map(({ dataset: { id, saw } }) => [id, this.#saw.get(id) ?? saw])); }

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

  /** Runs a function after the changes before it, including their effects on what can be undone. */
  #inTurn(run) {
    const result = this.#queue.then(run);
    this.#queue = result.catch(reportError);
    return result;
  }

  /** Returns the version of an alert after the own changes since the given one. These are no conflicts. */
  #latest(version) { return this.#versions.has(version) ? this.#latest(this.#versions.get(version)) : version; }

  /**
   * Sends a change. Returns the IDs of the alerts that have the new value, the changes of the site, and the IDs of the alerts
   * that other people own. Returns null if the result is unknown.
   */
  async #send(path, ids, fields, again) {
    const form = new URLSearchParams(ids.map((id) => ['id', this.#latest(id)]));
    for (const [name, value] of Object.entries(fields)) for (const one of [value].flat()) form.append(name, one);
    form.set('part', 'live');
    this.say('Saving …');
    try {
      const response = await fetch(path, { method: 'POST', body: form, signal: AbortSignal.timeout(15_000) });
      if (needsSignIn(response.url)) return null;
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
      const failed = said.dataset.failed.split(' '), changes = JSON.parse(said.dataset.changes) ?? [];
      for (const { from, to } of changes) if (from && from !== to) this.#versions.set(from, to);
      this.say(said.textContent, said.classList.contains('failed'));
      const saved = said.textContent.startsWith('Not changed') ? [] : ids.map((id) => id.split('@')[0]).filter((id) => !failed.includes(id));
      return { saved, changes, owned: said.dataset.owned.split(' ').filter(Boolean), worse: JSON.parse(said.dataset.worse) ?? [] };
    } catch {
      this.say('Change not confirmed: the site did not answer. Check the alert when the site is back.', true, this.#button('Try again', again));
      return null;
    }
  }

  /** Offers to undo changes. The function request returns the request that restores a former value of some of them. */
  #offerUndo(changes, request) {
    const requests = [...Map.groupBy(changes.filter((c) => 'was' in c), (c) => JSON.stringify(c.was)).values()].map((some) => request(some[0].was, some));
    if (!requests.length) return;
    this.#past = [...this.#past.slice(1 - maxPast), requests];
    $('outcome').append(this.#button('Undo', () => this.undo()));
  }

  /** Sets the status of alerts. Resolves to whether all of them have it. */
  async status(status, reason, rows) {
    if (!rows.length) return false;
    const versions = rows.map((r) => r.dataset.seen ?? r.querySelector('input').value), fields = { status, reason };
    if (closes(status)) {
      fields.saw = rows.filter((r) => r.dataset.saw).map((r) => this.#saw.get(r.dataset.id) ?? r.dataset.saw);
      if (!await this.#confirmClosing(rows)) return false;
    }
    return this.#inTurn(() => this.#setStatus(versions, fields));
  }

  /** Asks before a closure includes several rules of folded rows, or the work of other people. */
  async #confirmClosing(rows) {
    const rules = Map.groupBy(rows.filter((r) => 'inFold' in r.dataset), (r) => r.dataset.name), others = workOfOthers(rows);
    if (rules.size < 2 && !others) return true;
    const lines = [...rules].sort(([, a], [, b]) => a.length - b.length).map(([name, some]) => `${name}: ${alerts(some.length)}`);
    const isConfirmed = await confirm(`Close ${alerts(rows.length)}${rules.size > 1 ? ` of ${rules.size} rules` : ''}?`, lines, others, 'Close');
    if (!isConfirmed) this.say('Nothing changed.');
    return isConfirmed;
  }

  /** Sends a status. If alerts have become worse, it shows how, and asks whether to close them too. */
  async #setStatus(versions, fields) {
    const result = await this.#send('/alerts/status', versions, fields, () => this.#inTurn(() => this.#setStatus(versions, fields)));
    if (!result) return false;
    if (result.saved.length) showReasons(fields.reason);
    this.#offerUndo(result.changes, (was, some) => ['/alerts/status', some.map((c) => c.to), { status: was, reason: 'Undone' }]);
    for (const id of result.saved) this.#saw.delete(id);
    this.#done(result.saved);
    const { worse, saved } = result, them = worse.length === 1 ? 'it' : 'them';
    if (!worse.length) return saved.length === versions.length;
    const question = `${alerts(worse.length)} ${worse.length === 1 ? 'has' : 'have'} changed since you selected ${them}`;
    const note = `If you close ${them} anyway, this also covers further assets, but no higher severity.`;
    if (!await confirm(question, worse.map((a) => a.text), note, 'Close anyway', true)) return false;
    const areClosed = await this.#setStatus(worse.map((a) => a.version), { ...fields, saw: worse.map((a) => a.saw), accepts_assets: '1' });
    return areClosed && saved.length + worse.length === versions.length;
  }

  /** Makes the person the owner of alerts, unless the fields name another one. Resolves to whether the site accepts the name. */
  async assign(rows, fields = {}) { return rows.length > 0 && this.#assign(rows.map((r) => r.dataset.id), fields); }

  #assign(ids, fields) {
    return this.#inTurn(async () => {
      const result = await this.#send('/alerts/timeline', ids, { kind: 'owner', ...fields }, () => this.#assign(ids, fields));
      if (!result) return false;
      if (result.owned.length) {
        $('outcome').append(this.#button('owner' in fields ? 'Replace the owner' : 'Take over', () => this.#assign(result.owned, { ...fields, take_over: '1' })));
      }
      this.#offerUndo(result.changes, (was, some) => ['/alerts/timeline', some.map((c) => c.id), { kind: 'owner', owner: was.length ? was : '', seen_owner: some[0].to }]);
      this.#done(result.saved);
      return result.saved.length + result.owned.length > 0;
    });
  }

  /** Forgets the earlier changes after one that has no undo. The analyst would not expect the key to undo those. */
  endUndo() { return this.#inTurn(() => { this.#past = []; }); }

  /** Undoes the last change that was not undone yet, except at the alerts that somebody else has changed since. */
  undo() {
    return this.#inTurn(async () => {
      const requests = this.#past.pop();
      if (!requests) { this.say('Nothing to undo.'); return; }
      const undone = [];
      let rejected = '';
      for (const [i, [path, ids, fields]] of requests.entries()) {
        const result = await this.#send(path, ids, { ...fields, undo: '1' }, () => this.undo());
        if (!result) { this.#past.push(requests.slice(i)); return; }
        undone.push(...result.saved);
        if (result.saved.length < ids.length) rejected ||= $('outcome').textContent.replace(/^.*?: /, '');
      }
      const all = requests.flatMap(([, ids]) => ids).length;
      if (!rejected) this.say(all === 1 ? 'Undone for 1 alert.' : `Undone for ${all} alerts.`);
      else this.say(undone.length ? `Undone for ${undone.length} of ${all} alerts: ${rejected}` : `Not undone: ${rejected}`, true);
      if (this.#past.length) $('outcome').append(this.#button('Undo the change before', () => this.undo()));
      this.#done(undone);
    });
  }

  /** Adds a note to an alert. If the site does not confirm it, the text is a draft again. */
  note(id, text, siteOnly, key) {
    removeFromDraft(key, 'text', text);
    return this.#inTurn(async () => {
      const fields = { kind: 'note', text, this_site_only: siteOnly ? 'on' : '' };
      const result = await this.#send('/alerts/timeline', [id], fields, () => this.note(id, text, siteOnly, key));
      if (result?.saved.length) this.#done(result.saved); else returnToDraft(key, 'text', text);
    });
  }

  /** Sends the menu that assigns alerts. Its field keeps the name until the site has accepted it. */
  async #submitOwner(menu, button, rows) {
    const field = menu.querySelector('input'), owner = button.name === 'assign' ? field.value.trim() : '';
    if (button.name === 'assign' && !owner) { field.focus(); this.say('Enter the name of a colleague.', true); return; }
    menu.open = false;
    field.blur();
    const key = draftKey(field.form), typed = field.value;
    const isAccepted = await this.assign(rows, button.value === 'owner' ? {} : { owner });
    if (isAccepted && !menu.open) removeFromDraft(key, field.name, typed);
  }

  /** Sends a new status with the reason next to its button. If it is not saved, the reason returns to its field. */
  async #submitStatus(button, rows) {
    const box = button.closest('.menu'), reason = box?.querySelector('[name=reason]');
    const text = reason?.value.trim() ?? '';
    if (button.value === 'false_positive' && !text) { reason.focus(); this.say('Give a reason for a false positive.', true); return; }
    const key = draftKey(button.form);
    if (box) {
      box.open = false;
      reason.blur();
      removeFromDraft(key, 'reason', reason.value);
    }
    if (!await this.status(button.value, text, rows)) returnToDraft(key, 'reason', text, ' ');
  }

  /** Sends a note form. Its field keeps the focus, so that further text does not run as shortcuts. */
  #submitNote(form) {
    const { id, text, this_site_only: siteOnly } = form.elements;
    if (!text.value.trim()) return;
    this.note(id.value, text.value, siteOnly.checked, draftKey(form));
    form.closest('dialog')?.close();
  }

  /** Sends the forms of the page without leaving it. The function chosen returns the alerts of the bar below the list. */
  start(chosen) {
    showReasons('');
    document.addEventListener('submit', (e) => {
      const form = e.target, button = e.submitter;
      if (button?.matches('[data-leave]')) return; // it opens another page
      if (form.matches('[data-note]')) { e.preventDefault(); this.#submitNote(form); return; }
      if (!form.matches('[data-change], #bulk')) return;
      e.preventDefault();
      const rows = form.matches('#bulk') ? chosen() : this.#rowsOf([form.elements.id.value.split('@')[0]]);
      const assigning = button?.closest('.assigning');
      if (assigning) this.#submitOwner(assigning, button, rows);
      else if (button?.value) this.#submitStatus(button, rows);
    });
    document.addEventListener('focusin', (e) => { if (e.target.name === 'colleague') showPeople(e.target.form); });
    document.addEventListener('click', (e) => {
      if (e.target.closest('[data-close]')) e.target.closest('dialog').close();
      if (e.target.closest('#bulk [data-do=assign]')) this.assign(chosen());
      const assigning = e.target.closest('summary')?.closest('.assigning:not([open])');
      if (assigning) { e.preventDefault(); openMenu(assigning); }
      const copy = e.target.closest('[data-copy], [data-copy-of]');
      if (copy) {
        navigator.clipboard.writeText(copy.dataset.copy ?? $(copy.dataset.copyOf).textContent)
          .then(() => this.say('Copied.'), () => this.say('Not copied: the browser does not allow it.', true));
      }
    });
    document.addEventListener('keydown', (e) => {
      const menu = e.target.closest?.('.closing[open]');
      if (menu) closingKey(e, menu);
      if (e.key === 'Enter' && !e.isComposing && e.target.name === 'colleague') { // not the first button of the form
        e.preventDefault();
        e.target.form.requestSubmit(e.target.form.elements.assign);
      }
      if (e.key === 'Enter' && (e.ctrlKey || e.metaKey) && e.target.closest?.('[data-note]')) e.target.form.requestSubmit();
    });
  }
}
