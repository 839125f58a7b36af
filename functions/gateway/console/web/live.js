// Keeps a page up to date. After an event of the site, and every few seconds, it fetches the live part of the page again, at
// most twice per second. If the site does not respond, a banner shows the age of the page, and the style sheet removes the
// colours, because the shown status may be outdated.

import { morph } from '/assets/morph.js';
import { timeOfDay } from '/assets/zone.js';

const { events, page } = document.body.dataset;
let address = document.body.dataset.refresh; // path of the live part
// All times are in milliseconds.
const refreshInterval = page === 'queue' ? 15_000 : 5_000; // there are events for alerts, but not for latencies
const requestTimeout = 8_000;
const maxAge = 20_000;       // after this time without a response, the page counts as stale
const minInterval = 500;     // between two requests

/** Resolves when the page is visible. Requests and measurements wait for it, because they would delay that. */
export const painted = new Promise((resolve) => {
  if (document.hidden) { resolve(); return; }
  new PerformanceObserver(resolve).observe({ type: 'paint', buffered: true });
  setTimeout(resolve, 1_000); // the page may be hidden before it is painted
});

let lastResponse = Date.now();
let error = '';
let fetching = false;
let pending = false; // whether to fetch again after the current request
let hasEvents = false; // since the last request
let outdated = false; // whether to ignore the response to the current request
let lastRequest = 0;
let timer = 0;

const banner = document.getElementById('banner');
const state = document.getElementById('live-state');

let update = (live, next) => morph(live, next);

/** Sets the function that updates the live part with a new version. */
export function onLive(f) { update = f; }

/** Returns the address that opens this page again, also if the page is the response to a form. */
export function pageAddress() {
  return new URLSearchParams(location.search).get('return') ?? location.pathname + location.search;
}

function signInAgain() { location.replace(`/sign-in?${new URLSearchParams({ ended: 1, next: pageAddress() })}`); }

/** Reports whether a request has ended at the sign-in page, given its last URL. If so, it opens that page. */
export function needsSignIn(url) {
  if (new URL(url).pathname !== '/sign-in') return false;
  signInAgain();
  return true;
}

/** Sets the path from which the live part is fetched. */
export function setAddress(href) { address = href; }

/** Fetches the live part after the given time, but not before minInterval has passed. */
export function refresh(wait = 0) {
  if (!address) return;
  if (fetching) { pending = true; return; }
  clearTimeout(timer);
  timer = setTimeout(fetchLive, Math.max(wait, lastRequest + minInterval - Date.now(), 0));
}

/** Fetches the live part, and ignores the response to a running request, which may show only half of a change. */
export function reload() {
  outdated = fetching;
  refresh();
}

async function fetchLive() {
  fetching = true;
  pending = hasEvents = outdated = false;
  lastRequest = Date.now();
  const url = new URL(address, location.origin);
  url.searchParams.set('part', 'live');
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(requestTimeout), redirect: 'manual' });
    if (response.status === 401 || response.type === 'opaqueredirect') {
      signInAgain();
      return;
    }
    if (!response.ok) throw new Error(response.status >= 500 ? 'Part of this site is not responding' : 'This site rejected the request');
    const html = await response.text();
    const live = document.getElementById('live');
    if (live) {
      const next = live.cloneNode(false);
      next.innerHTML = html;
      if (!outdated) update(live, next);
    } else {
      location.reload(); // the page showed an error, which is resolved
      return;
    }
    lastResponse = Date.now();
    error = '';
  } catch (e) {
    error = e instanceof TypeError || e.name === 'TimeoutError' ? 'This site is not reachable' : e.message;
  } finally {
    fetching = false;
    showState();
    if (!document.hidden) refresh(pending ? 0 : error ? 2_000 : refreshInterval);
  }
}

function formatAge(ms) {
  const s = Math.round(ms / 1000);
  return s < 60 ? `${s} s` : s < 3600 ? `${Math.floor(s / 60)} min ${s % 60} s` : `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min`;
}

function showState() {
  if (!state) return;
  const age = Date.now() - lastResponse;
  const stale = error !== '' || age > maxAge;
  document.body.classList.toggle('stale', stale);
  document.body.classList.toggle('live', !stale && isListening());
  const word = stale ? 'Not live' : isListening() ? 'Live' : 'Reconnecting';
  const shown = state.querySelector('.word');
  if (shown.textContent !== word) shown.textContent = word;
  banner.hidden = !stale;
  if (stale) {
    const reason = error || 'This page was inactive';
    if (!banner.firstChild) banner.append(document.createElement('strong'), ' ', document.createElement('span'));
    if (banner.firstChild.textContent !== `${reason}.`) banner.firstChild.textContent = `${reason}.`;
    banner.lastChild.textContent = `This page shows the state at ${timeOfDay(new Date(lastResponse))}, ${formatAge(age)} ago.`;
  } else {
    banner.replaceChildren();
  }
}

const kinds = ['alert-stored', 'alert-updated', 'case-updated', 'link-transition', 'site-transition', 'site-seen', 'backlog-dropped', 'delivery-repaired', 'indicator-sighted', 'gap'];
let source = null;

// In a storm, the events cost the site and the browser far more than the page, which is then fetched every few seconds.
const maxEvents = 300; // per second
const eventPause = 3_000;
let recentEvents = 0;
let paused = false;

function pauseEvents() {
  source.close();
  source = null;
  paused = true;
  setTimeout(() => { if (!document.hidden) listen(); }, eventPause);
}

const isListening = () => !events || paused || source?.readyState === EventSource.OPEN;

// Browsers open at most six connections to a site, so hidden pages close theirs.
function listen() {
  if (!events || source) return;
  source = new EventSource(events);
  for (const kind of kinds) {
    source.addEventListener(kind, (e) => {
      let event = {};
      try { event = JSON.parse(e.data); } catch { /* the page is still refreshed */ }
      document.dispatchEvent(new CustomEvent('mesh', { detail: { kind, event } }));
      if (!hasEvents) refresh(50); // each further call would postpone the request
      hasEvents = true;
      if (++recentEvents > maxEvents) pauseEvents();
    });
  }
  source.addEventListener('open', () => { paused = false; showState(); refresh(); }); // events before the stream was open are missing
  source.addEventListener('error', () => {
    paused = false;
    if (source?.readyState === EventSource.CLOSED) { // the browser does not reconnect by itself
      source = null;
      setTimeout(() => { if (!document.hidden) listen(); }, 10_000);
    }
    showState();
    refresh();
  });
}

export function start() {
  if (!address) return;
  listen();
  setInterval(() => { recentEvents = 0; showState(); }, 1_000);
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) {
      source?.close();
      source = null;
      clearTimeout(timer);
    } else {
      listen();
      refresh();
    }
  });
  if (!events) refresh(refreshInterval);
  showState();
}
