// The search over all sites: fetches the answer of each site in its own request, so that a slow site delays only its row.

import * as list from '/assets/searchlist.js';

const $ = (id) => document.getElementById(id);
const answers = () => [...document.querySelectorAll('#answers tr')];

const count = (k, noun) => `${k.toLocaleString('en')} ${noun}${k === 1 ? '' : 's'}`;
const sum = (rows, figure) => rows.reduce((n, r) => n + Number(r.dataset[figure]), 0);
const named = (rows) => rows.length === 1 ? rows[0].cells[0].textContent : count(rows.length, 'site');

/** Returns the heading. It says "No alerts" only if every site has answered with a known zero in both columns. */
function verdict(all) {
  const n = sum(all, 'alerts'), notShared = sum(all, 'notShared');
  const having = (figure) => all.filter((r) => Number(r.dataset[figure]) > 0);
  if (all.some((r) => r.dataset.src)) return `${count(n + notShared, 'alert')} so far`;
  const shown = `${count(n, 'alert')} at ${count(having('alerts').length, 'site')}`;
  const hidden = `${count(notShared, n ? 'more alert' : 'alert')} at ${named(having('notShared'))}, not shared with you`;
  if (notShared) return n ? `${shown}. ${hidden}` : hidden;
  if (n) return shown;
  if (all.some((r) => r.dataset.state !== 'complete')) return 'Nothing found, but not all sites were searched completely';
  const unknown = all.filter((r) => r.dataset.notShared === '');
  if (unknown.length) return `Nothing found, but ${named(unknown)} may have alerts that are not shared with you`;
  return all.length === 1 ? 'Nothing found at this site' : 'No alerts';
}

function showVerdict() {
  const all = answers(), searched = all.filter((r) => /^(complete|partial)$/.test(r.dataset.state));
  $('verdict').textContent = verdict(all);
  $('complete').textContent = all.length === 1 ? 'Only this site was searched.' : `${searched.length} of ${all.length} sites searched.`;
  const found = [...$('found').rows].sort((a, b) => b.dataset.at.localeCompare(a.dataset.at));
  $('found').append(...found);
  $('results').hidden = found.length === 0;
}

async function load(row) {
  let next = null;
  try {
    const response = await fetch(row.dataset.src, { signal: AbortSignal.timeout(15_000) });
    if (!response.ok) throw new Error(response.statusText);
    const answer = document.createElement('div');
    answer.innerHTML = await response.text();
    const [state, found] = answer.querySelectorAll('tbody');
    next = state.rows[0];
    $('found').append(...found.rows);
  } catch { /* the row says it */ }
  if (!row.isConnected) return; // the result of a list has replaced it
  if (next) {
    row.replaceWith(next);
  } else {
    delete row.dataset.src;
    row.cells[1].textContent = 'Failed: this site did not answer';
  }
  showVerdict();
}

export function start() {
  list.start();
  for (const row of answers()) if (row.dataset.src) load(row);
  if ($('answers')) showVerdict(); else if (!$('list')) document.querySelector('.ask textarea').focus();
}
