// Entry point of the scripts. Pages are readable without them; see the comment of package console.

import * as alert from '/assets/alert.js';
import * as cases from '/assets/case.js';
import * as drafts from '/assets/drafts.js';
import * as functions from '/assets/functions.js';
import * as limit from '/assets/limit.js';
import * as live from '/assets/live.js';
import * as map from '/assets/map.js';
import * as mute from '/assets/mute.js';
import * as notify from '/assets/notify.js';
import * as queue from '/assets/queue.js';
import * as record from '/assets/record.js';
import * as search from '/assets/search.js';
import * as settings from '/assets/settings.js';
import * as upload from '/assets/upload.js';
import * as zone from '/assets/zone.js';

document.addEventListener('click', (e) => { // confirm actions that cannot be undone
  const question = e.target.closest?.('[data-confirm]')?.dataset.confirm;
  if (question && !window.confirm(question)) e.preventDefault();
  if (e.target.closest?.('[data-print]')) print();
  for (const menu of document.querySelectorAll('.menu[open]')) if (!menu.contains(e.target)) menu.open = false;
});

// The style sheet shows a bar while the next page takes long. A file that is saved never replaces this page.
const maxLoading = 12_000; // milliseconds; the site has answered by then
const setLoading = (isLoading) => document.body.classList.toggle('loading', isLoading);
let loadingTimer = 0;
window.navigation?.addEventListener('navigate', (e) => {
  if (e.destination.sameDocument || e.downloadRequest !== null) return;
  setLoading(true);
  clearTimeout(loadingTimer);
  loadingTimer = setTimeout(setLoading, maxLoading, false);
});
window.addEventListener('pageshow', () => setLoading(false));

const { page } = document.body.dataset;
drafts.start();
limit.start();
zone.start();
record.start();
settings.start();
if (page === 'map' || page === 'wall') map.start();
if (page === 'queue' && document.getElementById('queue')) queue.start();
if (page === 'search' && document.querySelector('.ask')) search.start();
document.querySelector('#matching[data-continue]')?.submit(); // each request changes some alerts, and its page sends the next
if (page === 'mute' && document.getElementById('mute')) mute.start();
if (page === 'alert' && document.getElementById('alert')) alert.start();
if (page === 'alert' || page === 'queue') functions.start();
if (page === 'alert' || page === 'case') upload.start();
if (['cases', 'case', 'caseform', 'newcase'].includes(page)) cases.start();
notify.start(); // its button would move the others if it appeared after the page
await live.painted;
live.start();

const received = {}; // parts of the top bar by ID, as they were received

/** Updates a part of the top bar. */
async function update(id, path) {
  const part = document.getElementById(id);
  if (!part || document.hidden) return;
  try {
    const response = await fetch(path, { signal: AbortSignal.timeout(8_000), redirect: 'manual' });
    if (!response.ok) return;
    const html = await response.text();
    if (html !== received[id]) part.innerHTML = received[id] = html;
  } catch { /* the banner reports that this site does not respond */ }
}
const showAway = () => update('away', '/?part=away'); // names the worst outage or problem
const showOffers = () => update('offered', '/cases?part=offered');
showAway();
setInterval(showAway, 15_000);
setInterval(showOffers, 30_000);
document.addEventListener('mesh', (e) => {
  if (e.detail.kind === 'link-transition') setTimeout(showAway, 100);
  if (e.detail.kind === 'case-updated') setTimeout(showOffers, 100);
});
