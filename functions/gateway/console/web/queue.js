// The queue. A cursor marks one alert, whose details are in the panel beside the list. The cursor moves only when the analyst
// moves it. Rows are updated in their places; new alerts wait behind a button.

import { morph } from '/assets/morph.js';
import { needsSignIn, setAddress, onLive, painted, refresh, reload } from '/assets/live.js';
import { Changes, closeMenu, openMenu, remember } from '/assets/change.js';
import { complete } from '/assets/complete.js';
import { showDrafts } from '/assets/drafts.js';
import { alertsIn, changeFolds, isFold, maxInCase, maxListed, rulesOf, unfold } from '/assets/fold.js';
import { isField, keysAreOn, leave, listen } from '/assets/keys.js';
import { checkLength } from '/assets/limit.js';
import { alerts, closes, confirm, number } from '/assets/question.js';

const $ = (id) => document.getElementById(id);
const rows = () => [...document.querySelectorAll('#live .queue tr[data-id]')];
const selected = () => rows().filter((r) => r.querySelector('input')?.checked);
const inFocus = () => rows().filter((r) => r.dataset.id === here || r.querySelector('input')?.checked);
const alertIDs = () => rows().filter((r) => !isFold(r)).map((r) => r.dataset.id);
const wide = () => $('panel').offsetParent !== null;
const inPanel = () => $('panel').querySelector('#alert')?.dataset.id; // ID of the alert that the panel shows

let at = 0;       // index of the cursor in the list, kept if its row goes
let here = null;  // ID of the alert at the cursor
let waiting = false; // whether the analyst has asked for the new alerts

/** Changes alerts, including those of folded rows. */
class QueueChanges extends Changes {
  status(status, reason, some) {
    const word = status.replace('_', ' ');
    return this.#change(some, { status, reason }, (n) => `Mark ${n} alerts as ${word}?`, `marked as ${word}`, (all) => super.status(status, reason, all));
  }

  assign(some, fields = {}) {
    const to = fields.owner === '' ? 'nobody' : fields.owner ?? 'you';
    return this.#change(some, { kind: 'owner', ...fields }, (n) => `Assign ${n} alerts to ${to}?`, `assigned to ${to}`, (all) => super.assign(all, fields));
  }

  /** Changes few alerts with the function ofSingles, and large folds by their queries. */
  async #change(some, fields, question, done, ofSingles) {
    if (!some.some(isFold)) return ofSingles(some);
    if (alertsIn(some) <= maxListed) return this.#withAlerts(some, closes(fields.status), ofSingles);
    const { changed, problem, warning } = await changeFolds(some, question(number(alertsIn(some))), fields);
    const singles = some.filter((r) => !isFold(r));
    if (changed) { some.filter(isFold).forEach(endFold); showNew(); }
    const hasFailed = !problem && singles.length && !await ofSingles(singles);
    if (changed) await this.endUndo();
    if (hasFailed) return false;
    const all = problem ? changed : changed + singles.length;
    this.say(`${all ? `${number(all)} alerts ${done}.` : 'Nothing changed.'} ${problem || (warning && `Note: ${warning}.`)}`, problem !== '');
    if (!problem) clear(some.map((r) => r.dataset.id));
    return !problem;
  }

  /** Closes the alerts that another site has closed, with the same status. */
  async accept(some) {
    const closed = Map.groupBy(some.filter((r) => r.dataset.verdict), (r) => r.dataset.verdict);
    if (!closed.size) this.say('Nothing changed. No other site has closed these alerts.', true);
    for (const [verdict, same] of closed) {
      await this.status(verdict, `Verdict of ${[...new Set(same.map((r) => r.dataset.closedAt))].join(', ')} accepted`, same);
    }
  }

  /** Runs a function with a row for each single alert, and then shows what has become of the folds. */
  async #withAlerts(some, isClosing, run) {
    try {
      const counted = alertsIn(some), all = await unfold(some, isClosing), result = await run(all);
      if (result && all.length < counted && some.length === 1) {
        $('outcome').firstChild.append(` ${alerts(counted - all.length)} had left the row, for example with a higher severity: not changed.`);
      }
      clear(some.map((r) => r.dataset.id));
      showNew();
      return result;
    } catch (e) {
      this.say(`Nothing changed. ${e.message}`, true);
      return false;
    }
  }
}
const changes = new QueueChanges({ rowsOf: (ids) => rows().filter((r) => ids.includes(r.dataset.id)), done: (ids) => { clear(ids); refresh(); loadPanel(); } });

// ---------- Live updates ----------

const base = document.body.dataset.refresh;

/** Asks for the shown rows too, so that they are updated when they no longer match the filter. */
function addressOf(shown) {
  const url = new URL(base, location.origin);
  if (shown.length) url.searchParams.set('shown', shown.join(','));
  return url.pathname + url.search;
}

function update(live, next) {
  if (Date.now() > panelDue) { // events can be missing, and a delivery has none
    panelDue = Date.now() + 10_000;
    loadPanelSoon();
  }
  const work = next.querySelector('#work');
  morph($('work'), work.cloneNode(true));
  work.remove();
  if ($('total') && next.querySelector('#total')) morph($('total'), next.querySelector('#total').cloneNode(true));
  const known = new Map(rows().map((r) => [r.dataset.id, r]));
  const sent = [...next.querySelectorAll('tr[data-id]')];
  if (known.size === 0 || waiting) {
    waiting = false;
    next.querySelector('#shown')?.closest('table').remove();
    const before = [...known.keys()].slice(0, at);
    morph(live, next);
    changes.look([]);
    setFresh([]);
    if (!rows().length) { here = null; $('panel').querySelector('.mute')?.closest('#alert').remove(); } // a fold has no page
    found(before);
    return;
  }
  const since = Number($('bar').dataset.at);
  // An old alert after the last known one has only moved up from the next page. Any other has begun to match.
  const matching = sent.filter((r) => !r.closest('#shown'));
  const end = $('bar').dataset.next ? matching.findLastIndex((r) => known.has(r.dataset.id)) : matching.length;
  const isRecent = (row) => Number(row.dataset.received) >= since - 1e6;
  const fresh = matching.filter((row, i) => !known.has(row.dataset.id) && (i < end || isRecent(row)));
  const ids = new Set(sent.map((r) => r.dataset.id));
  for (const [id, row] of known) if (isFold(row) && !ids.has(id)) endFold(row);
  const joined = sent.filter((row) => known.has(row.dataset.id)).flatMap((row) => updateRow(known.get(row.dataset.id), row));
  for (const group of next.querySelectorAll('.group[id]')) {
    const isOnLaterPage = $('bar').dataset.next && !group.nextElementSibling;
    if ($(group.id)) morph($(group.id), group);
    else if (isOnLaterPage) live.querySelector('table.queue').append(group.parentElement); // the page came uncounted
  }
  if ($('bar').dataset.total) $('bar').dataset.total = next.querySelector('#bar').dataset.total ?? $('bar').dataset.total;
  setFresh([...joined, ...fresh.filter((row) => !isFold(row) || !foldIn(row))]);
  showSelection();
}

/**
 * Puts a new fold in the place of the shown alerts of its rule, and reports whether there are any. The rows on which the
 * analyst works stay, so that the next key does not change more alerts than expected.
 */
function foldIn(fold) {
  const singles = rows().filter((r) => r.dataset.rule === fold.dataset.id), kept = selected();
  if (!singles.length) return false;
  singles[0].before(fold);
  for (const r of singles) if (r.dataset.id !== here && !kept.includes(r)) r.remove();
  at = rows().findIndex((r) => r.dataset.id === here);
  return true;
}

/** Removes the number from a fold that the list does not have any more. */
function endFold(row) {
  row.classList.add('done');
  row.querySelector('.number').textContent = 'outdated';
  row.querySelector('template').content.querySelector('.facts b').textContent = 'Outdated: press . to load the list again';
  if (row.dataset.id === here) loadPanelSoon();
}

/**
 * Updates a row, and returns no rows. But a fold keeps its alerts while it is selected or has the cursor. The result is then
 * a row for those that have joined it.
 */
function updateRow(from, to) {
  if (isFold(from) && inFocus().includes(from)) {
    const more = to.dataset.fold - from.dataset.fold;
    if (more > 0 || Number(to.dataset.received) > Number(from.dataset.received)) {
      to.dataset.fold = Math.max(more, 1);
      return [to];
    }
    to.dataset.seenAt = from.dataset.seenAt;
  }
  const box = to.querySelector('input');
  if (box && from.querySelector('input')?.checked) box.setAttribute('checked', '');
  if (from.classList.contains('here')) { to.classList.add('here'); to.setAttribute('aria-current', 'true'); }
  const changed = isFold(from) || from.querySelector('input')?.value !== box?.value || from.dataset.owner !== to.dataset.owner;
  morph(from, to);
  if (changed && from.dataset.id === here) loadPanelSoon();
  return [];
}

function setFresh(fresh) {
  const button = $('fresh'), n = alertsIn(fresh);
  const critical = fresh.filter((r) => !isFold(r) && r.dataset.severity === 'critical').length;
  button.textContent = n === 1 ? '1 new alert' : `${number(n)} new alerts`;
  if (critical && fresh.some(isFold)) button.textContent = `${critical} critical, ${number(n - critical)} other new alerts`;
  button.classList.toggle('urgent', fresh.some((r) => r.dataset.severity === 'critical'));
  button.hidden = n === 0;
}

/** Loads the list again, with the new alerts and without those that no longer match. */
function showNew() {
  waiting = true;
  setAddress(addressOf([]));
  reload();
}

/** Finds the alert at the cursor in a new list. If it is gone, the cursor stays after the alerts that were before it. */
function found(before = []) {
  const all = rows();
  setAddress(addressOf(alertIDs()));
  if (all.length) {
    const i = all.findIndex((r) => r.dataset.id === here);
    if (i >= 0 && isFold(all[i])) loadPanelSoon(); // the row contains its panel
    mark(i >= 0 ? i : all.findLastIndex((r) => before.includes(r.dataset.id)) + 1)?.scrollIntoView({ block: 'nearest' });
  } else if ($('bar').dataset.next) { // one request searches for a limited time; the next one goes on
    setAddress($('bar').dataset.next);
    refresh();
  }
  showSelection();
  rememberList();
}

// ---------- Cursor and panel ----------

function mark(i) {
  const all = rows();
  at = Math.min(Math.max(i, 0), all.length - 1);
  const row = all[at];
  if (!row) return null;
  for (const r of all) {
    r.classList.toggle('here', r === row);
    if (r === row) r.setAttribute('aria-current', 'true'); else r.removeAttribute('aria-current');
  }
  if (row.dataset.id !== here) {
    here = row.dataset.id;
    loadPanel();
  }
  showSelection();
  return row;
}

function move(by) {
  const all = rows();
  if (at + by >= all.length) changes.say('This is the last alert of the list. Press . to load the list again.');
  const row = mark(at + by);
  row?.querySelector('.title a').focus({ preventScroll: true });
  row?.scrollIntoView({ block: 'nearest' });
}

let request = null; // controller of the running request for the panel
let panelDue = 0;   // time after which an update of the list also loads the panel
async function loadPanel() {
  const panel = $('panel');
  if (!here || !wide()) return;
  request?.abort();
  request = new AbortController();
  const { signal } = request, id = here;
  try {
    const next = panel.cloneNode(false), ofFold = $(`f-${id}`)?.querySelector('template');
    if (ofFold) {
      next.innerHTML = ofFold.innerHTML;
    } else {
      const response = await fetch(`/alerts/${encodeURIComponent(id)}?part=panel`, { signal });
      if (needsSignIn(response.url)) return;
      if (!response.ok) throw new Error(response.statusText);
      next.innerHTML = await response.text();
    }
    if (signal.aborted) return;
    if (inPanel() === id) {
      morph(panel, next);
    } else {
      panel.replaceChildren(...next.childNodes);
      panel.scrollTop = 0;
    }
    if (panel.querySelector('.entries .end')) panelDue = Math.min(panelDue, Date.now() + 2_000); // a pending entry
    panel.querySelector('#place').textContent = `${at + 1} of ${rows().length}${$('bar').dataset.next ? ' shown' : ''}`;
  } catch (e) {
    if (e.name === 'AbortError') return;
    if (inPanel() !== id) { // never show the details of another alert
      const text = document.createElement('p');
      text.className = 'failed';
      text.textContent = 'The details of this alert are not available. The site did not answer.';
      panel.replaceChildren(text);
    }
  } finally {
    if (!signal.aborted) request = null;
  }
}

let panelTimer = 0;
/** Loads the panel once for several events in a row. It waits for a running request, so that a slow one can end. */
function loadPanelSoon() {
  panelTimer ||= setTimeout(() => { panelTimer = 0; if (request) loadPanelSoon(); else loadPanel(); }, 300);
}

// ---------- Selection ----------

function showSelection() {
  const n = alertsIn(selected()), bar = $('bulk');
  changes.look(inFocus());
  if (!bar) return;
  const places = new Set(chosen().map((r) => r.dataset.where));
  bar.querySelector('.where').textContent = places.size > 1 ? 'here, and where this site covers' : [...places][0] ?? '';
  $('selected').textContent = n === 0 ? 'None selected' : `${number(n)} selected`;
  for (const b of bar.querySelectorAll(':scope > button')) b.disabled = n === 0;
  const take = bar.querySelector('[data-do=assign]');
  if (take) take.disabled = selected().every((r) => r.dataset.owner === bar.dataset.me);
  bar.classList.toggle('none', n === 0);
  for (const box of document.querySelectorAll('[data-of]')) {
    const of = rowsOf(box), some = of.filter((r) => r.querySelector('input').checked).length;
    box.checked = some > 0 && some === of.length;
    box.indeterminate = some > 0 && some < of.length;
  }
}

/** Returns the alerts that a box selects: those of its group, or all. */
const rowsOf = (box) => rows().filter((r) => box.dataset.of === 'all' || r.parentNode === box.closest('tbody'));

/** Clears the selection, or removes only some alerts from it. */
function clear(ids) {
  for (const r of selected()) if (!ids || ids.includes(r.dataset.id)) r.querySelector('input').checked = false;
  showSelection();
}

/** Returns the selected alerts, or else the alert at the cursor. */
function chosen() {
  const some = selected();
  return some.length ? some : rows().slice(at, at + 1);
}

// ---------- Campaigns, views ----------

let campaignsAt = 0;
async function campaigns() {
  const box = $('campaigns');
  if (document.hidden || Date.now() < campaignsAt) return;
  campaignsAt = Date.now() + 15_000; // the site searches for campaigns every 15 s at most
  try {
    const response = await fetch(`${box.dataset.src}?part=live`, { signal: AbortSignal.timeout(8_000) });
    if (!response.ok) return;
    const next = document.createElement('div');
    next.id = 'campaign-list';
    next.innerHTML = await response.text();
    const line = next.querySelector('[data-line]');
    line.id = 'campaign-line';
    box.style.visibility = line.textContent ? '' : 'hidden'; // it keeps its room, so that the rows do not move
    $('campaign-line').replaceWith(line);
    morph($('campaign-list'), next);
  } catch { /* the banner reports that the site does not respond */ }
}

const viewsKey = 'aurora-views';
const readViews = () => { try { return JSON.parse(localStorage.getItem(viewsKey)) ?? []; } catch { return []; } };

function showViews() {
  const box = $('views'), list = box.querySelector('ul'), views = readViews();
  const address = location.pathname + location.search;
  const items = views.map(({ name, href }) => {
    const li = document.createElement('li'), a = document.createElement('a'), x = document.createElement('button');
    li.className = 'view';
    a.className = 'button';
    a.href = href.startsWith('/alerts') ? href : '/alerts';
    a.textContent = name;
    if (href === address) a.setAttribute('aria-current', 'page');
    x.type = 'button';
    x.className = 'quiet square';
    x.setAttribute('aria-label', `Delete the view ${name}`);
    x.textContent = '×';
    x.addEventListener('click', () => { localStorage.setItem(viewsKey, JSON.stringify(readViews().filter((v) => v.name !== name))); showViews(); });
    li.append(a, x);
    return li;
  });
  const save = document.createElement('li'), label = document.createElement('label'), input = document.createElement('input'), button = document.createElement('button');
  save.className = 'field';
  label.textContent = 'Name of this view ';
  input.dataset.max = 40;
  button.type = 'button';
  button.textContent = 'Save this view';
  const store = () => {
    const name = input.value.trim();
    if (!name || !checkLength(input)) { input.focus(); return; }
    localStorage.setItem(viewsKey, JSON.stringify([...readViews().filter((v) => v.name !== name), { name, href: address }]));
    showViews();
  };
  button.addEventListener('click', store);
  input.addEventListener('keydown', (e) => { if (e.key === 'Enter') { e.preventDefault(); store(); } });
  label.append(input);
  save.append(label, button);
  list.replaceChildren(...items, save);
  box.hidden = false;
}

/** Keeps the list for the pages of the alerts, which link to the next and the previous one. */
function rememberList() {
  const status = document.querySelector('#filters [name=status]')?.selectedOptions[0]?.textContent ?? '';
  const query = document.querySelector('#filters [name=query]').value.trim();
  const ids = alertIDs(), total = $('bar')?.dataset.total;
  remember({ href: location.pathname + location.search, name: query || status, ids, total });
}

// ---------- Keys ----------

/** Returns the action of each key. */
function actions(e) {
  const may = $('bulk') && rows().length > 0, inList = e.target === document.body || e.target.closest?.('#queue');
  return {
    Escape: () => closeMenu() || (isField(e.target) ? e.target.blur() : clear()),
    j: () => move(1), k: () => move(-1), ArrowDown: inList && (() => move(1)), ArrowUp: inList && (() => move(-1)),
    Enter: (e.target === document.body || e.target.matches?.('tr.here .title a')) && here && openAlert,
    x: may && (() => { rows()[at].querySelector('input').click(); }),
    X: may && (() => { rows()[at].parentNode.querySelector('[data-of]')?.click(); }),
    a: may && (() => changes.assign(chosen())), A: may && (() => openOf('.assigning')), c: may && (() => openOf('.closing')), '+': may && addToCase,
    t: may && (() => changes.status('triaged', '', chosen())), r: may && (() => changes.status('resolved', '', chosen())),
    v: may && (() => changes.accept(chosen())), n: may && openNote, m: may && openMute, u: $('bulk') && (() => changes.undo()),
    '/': () => { const field = document.querySelector('#filters input[type=search]'); field.focus(); field.select(); },
    '?': () => $('help').showModal(), '.': showNew,
  };
}

function openAlert() {
  leave();
  location.href = rows()[at].querySelector('.title a').href;
}

function openMute() {
  const forms = rows()[at].querySelector('template')?.content.querySelectorAll('.mute') ?? [];
  if (forms.length > 1) { changes.say('A mute rule is for one origin:', false, ...[...forms].map((a) => a.cloneNode(true))); return; }
  leave();
  location.href = forms[0]?.getAttribute('href') ?? `/mutes/new?alert=${encodeURIComponent(here)}`;
}

/** Sends the form of the selection with the queries of its folded rows. */
async function submitFolds(button) {
  const n = alertsIn(selected()), note = `A case takes up to ${maxInCase} alerts at once. The others stay as they are. If the row pages, assign it too.`;
  if (n > maxInCase && !await confirm(`Add ${maxInCase} of ${number(n)} alerts to a case?`, selected().flatMap(rulesOf), note, `Add ${maxInCase}`)) return;
  const fields = selected().filter(isFold).map((r) => Object.assign(document.createElement('input'), { type: 'hidden', name: 'fold', value: r.dataset.query }));
  $('bulk').append(...fields);
  leave();
  $('bulk').requestSubmit(button);
  for (const field of fields) field.remove();
}

function addToCase() {
  if (!selected().length) rows()[at].querySelector('input').click();
  if (!selected().some(isFold)) leave();
  $('to-case').click();
}

/** Returns an element of the panel, unless the panel is hidden or does not show the marked alert yet. */
const ofPanel = (selector) => (wide() && inPanel() === here ? $('panel').querySelector(selector) : null);

/** Opens a menu of the panel, or else that of the bar below the list. */
const openOf = (selector) => openMenu(!selected().length && ofPanel(selector) || $('bulk').querySelector(selector));

/** Focuses the note field of the panel, or else that of a dialog. */
function openNote() {
  if (isFold(rows()[at])) { changes.say('A note belongs to one alert. Press Enter to choose it.', true); return; }
  let field = ofPanel('textarea');
  if (!field) {
    const row = rows()[at];
    field = $('note').querySelector('textarea');
    field.form.elements.id.value = row.dataset.id;
    $('note-alert').textContent = row.querySelector('.title a').textContent;
    $('note').showModal();
  }
  showDrafts();
  field.focus();
}

export function start() {
  onLive(update);
  changes.start(chosen);
  listen(actions, ['n', 'c', 'A', '+', 'm'], changes.say);
  document.addEventListener('mesh', ({ detail: { kind, event } }) => { // entries and results do not change the time of their alert
    if (kind === 'alert-updated' && event.alert?.id === here || kind === 'case-updated' || kind === 'gap') loadPanelSoon();
  });
  document.addEventListener('visibilitychange', () => { panelDue = 0; }); // a hidden page gets no events
  addEventListener('resize', () => { if (inPanel() !== here) loadPanelSoon(); });
  document.addEventListener('called', loadPanelSoon);
  document.addEventListener('change', (e) => {
    if (e.target.matches('[data-of]')) for (const r of rowsOf(e.target)) r.querySelector('input').checked = e.target.checked;
    if (e.target.matches('#filters select')) e.target.form.requestSubmit();
    if (e.target.id === 'single-keys') localStorage.setItem('aurora-keys', e.target.checked ? 'on' : 'off');
    showSelection();
  });
  $('single-keys').checked = keysAreOn();
  document.addEventListener('click', (e) => {
    const row = e.target.closest('#live tr[data-id]');
    if (e.target.closest('#fresh')) showNew();
    if (e.target.matches('#panel [data-key=edit]')) e.target.search = new URLSearchParams({ back: location.pathname + location.search });
    if (e.target.matches('#bulk [data-leave]') && selected().some(isFold)) { e.preventDefault(); submitFolds(e.target); }
    if (e.target.closest('[data-clear]')) clear();
    if (e.target.closest('[data-help]')) $('help').showModal();
    if (e.target.closest('.take')) { changes.assign([row]); return; }
    if (e.target.closest('.accept')) { changes.accept([row]); return; }
    if (e.target.dataset.press) { clear(); actions(e)[e.target.dataset.press](); }
    if (e.target.matches('.tick')) { e.target.querySelector('input')?.click(); return; } // the whole cell is the target
    if (!row || e.target.closest('input') || e.ctrlKey || e.metaKey || e.shiftKey) return;
    if (e.target.closest('a') && (e.detail === 0 || !wide())) return; // Enter, or no panel: open the page
    e.preventDefault();
    mark(rows().indexOf(row));
  });
  $('filters').addEventListener('formdata', (e) => { // omit empty filters from the URL
    for (const [name, value] of [...e.formData]) if (value === '') e.formData.delete(name);
  });
  document.querySelector('.skip').href = '#queue';
  complete($('filters').elements.query);
  showViews();
  if (!base) return; // the query is not valid, so the page has no list to update
  painted.then(() => {
    found();
    campaigns();
    setInterval(campaigns, 30_000);
  });
}
