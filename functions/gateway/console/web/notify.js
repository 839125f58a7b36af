// Shows browser notifications of new critical and high alerts, of cases that are offered to this site, and of outages,
// while the console is open. They are off until the person switches them on. All tabs share one event stream for them,
// which stays open in hidden tabs.

import { painted } from '/assets/live.js';

const chosen = 'notifications'; // in the local storage
const shownOffers = 'notified-offers'; // in the local storage: the IDs of the last offers, so that each is shown once
const wait = 2_000; // in milliseconds; alerts that arrive within this time cause one notification

let news = [];
let timer = 0;

function show() {
  const equal = Map.groupBy(news, (n) => n.title + n.body);
  const rank = ([{ urgent }]) => (urgent ? 0 : 1);
  const [[first]] = [...equal.values()].sort((a, b) => rank(a) - rank(b) || a.length - b.length);
  const more = news.length - 1;
  const note = new Notification(more ? `${news.length} notifications` : first.title, {
    body: more ? `${first.title}: ${first.body}\nand ${more} more` : first.body, tag: 'auroramesh',
  });
  note.onclick = () => { window.focus(); location.assign(more && first.href.startsWith('/alerts') ? '/alerts' : first.href); note.close(); };
  news = [];
  timer = 0;
}

function add(title, body, href, urgent) {
  const item = { title, body, href, urgent };
  if (urgent) news.unshift(item); else news.push(item);
  timer ||= setTimeout(show, wait); // a storm must not postpone it
}

/** Adds a notification if a changed case has a new offer to this site. */
async function checkOffer(id) {
  const path = `/cases/${encodeURIComponent(id)}`;
  let offer, title;
  try {
    const response = await fetch(`/api/v1${path}`);
    if (!response.ok) return;
    ({ offer, title } = await response.json());
  } catch { return; /* the banner reports that this site does not respond */ }
  if (offer?.state !== 'open' || offer.to !== document.body.dataset.site) return;
  const shown = localStorage.getItem(shownOffers)?.split(' ') ?? [];
  if (shown.includes(offer.id)) return;
  localStorage.setItem(shownOffers, [...shown.slice(-99), offer.id].join(' '));
  add(`Case offered by ${offer.from}`, title, path, true);
}

let failed = []; // the subjects of the current outages
let outageTimer = 0;

/** Reads the outages from the notice of the top bar. With notify, it adds a notification for each new one. */
async function checkOutages(notify) {
  outageTimer = 0;
  const notice = document.createElement('div');
  try {
    const response = await fetch('/?part=away', { redirect: 'manual' });
    if (!response.ok) return;
    notice.innerHTML = await response.text();
  } catch { return; /* the banner reports that this site does not respond */ }
  const outages = [...notice.querySelectorAll('data')];
  for (const { value, textContent } of outages) {
    if (notify && !failed.includes(value)) add('Outage', textContent, notice.querySelector('[href]') ? '/mesh' : '/');
  }
  failed = outages.map((o) => o.value);
}

function onEvent(e) {
  const { kind, alert, case_id: caseID } = JSON.parse(e.data);
  if (kind === 'case-updated') checkOffer(caseID);
  if (kind === 'alert-stored' && !alert.muted_by && ['critical', 'high'].includes(alert.severity)) {
    const from = alert.origin ? ` from ${alert.origin.site_name}` : '';
    add(`New ${alert.severity} alert${from}`, alert.title, `/alerts/${encodeURIComponent(alert.id)}`, alert.severity === 'critical');
  }
  // The links through one connection do not fail at the same moment.
  if (kind === 'link-transition') outageTimer ||= setTimeout(checkOutages, wait, true);
}

/** Listens to events in one of the open tabs. Returns a function that ends this. */
function listen(events) {
  const end = new AbortController();
  const open = () => new Promise((release) => {
    let source;
    const connect = () => {
      source = new EventSource(events);
      for (const kind of ['alert-stored', 'case-updated', 'link-transition']) source.addEventListener(kind, onEvent);
      source.addEventListener('error', () => { // after this state, the browser does not reconnect by itself
        if (source.readyState === EventSource.CLOSED && !end.signal.aborted) setTimeout(connect, 10_000);
      });
    };
    connect();
    checkOutages(false);
    end.signal.addEventListener('abort', () => { source.close(); release(); });
  });
  painted.then(() => navigator.locks.request('auroramesh-notifications', { signal: end.signal }, open))
    .catch((e) => { if (e.name !== 'AbortError') throw e; });
  return () => end.abort();
}

/** Adds the switch to the page. Browsers support notifications only over HTTPS and on the own machine. */
export function start() {
  const { events } = document.body.dataset;
  const place = document.querySelector('.top .who');
  if (!events || !place || !('Notification' in window) || !navigator.locks) return;
  const button = document.createElement('button');
  button.type = 'button';
  button.className = 'quiet';
  button.id = 'notifications';
  place.append(button);
  let stop = null;
  const apply = () => {
    const on = localStorage.getItem(chosen) === 'on' && Notification.permission === 'granted';
    if (on && !stop) stop = listen(events);
    if (!on && stop) { stop(); stop = null; }
    button.textContent = on ? 'Notifications on' : 'Notify me';
    button.setAttribute('aria-pressed', String(on));
    button.title = Notification.permission === 'denied' ? 'The browser blocks notifications of this site. Allow them in its settings.'
      : 'Browser notifications of new critical and high alerts and of offered cases, while the console is open';
  };
  button.addEventListener('click', async () => {
    const on = button.getAttribute('aria-pressed') === 'true';
    if (!on && Notification.permission !== 'granted') await Notification.requestPermission();
    localStorage.setItem(chosen, on ? 'off' : 'on');
    apply();
  });
  window.addEventListener('storage', (e) => { if (e.key === chosen) apply(); });
  apply();
}
