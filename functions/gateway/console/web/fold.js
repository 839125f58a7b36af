// Changes the alerts of folded rows. A few of them are changed like selected alerts, with undo. Many are changed by
// their query, after a confirmation and with a progress bar.

import { needsSignIn } from '/assets/live.js';

export const maxListed = 200; // number of alerts that one request can name

export const isFold = (row) => 'fold' in row.dataset;

/** Returns the number of alerts for which rows stand. */
export const alertsIn = (rows) => rows.reduce((n, row) => n + Number(row.dataset.fold ?? 1), 0);

export const number = (n) => n.toLocaleString('en');

async function load(path, body) {
  let response;
  try {
    response = await fetch(path, { method: body ? 'POST' : 'GET', body, signal: AbortSignal.timeout(30_000) });
  } catch {
    throw new Error('The site did not answer.');
  }
  if (needsSignIn(response.url)) throw new Error('Sign in again.');
  if (response.redirected) { // the site needs the name of the person first
    location.href = `/person?next=${encodeURIComponent(location.pathname + location.search)}`;
    throw new Error('Enter your name first.');
  }
  const page = document.createElement('div');
  page.innerHTML = await response.text();
  const failure = page.querySelector('#matching .failed');
  if (failure || !response.ok) throw new Error((failure ?? page.querySelector('p'))?.textContent ?? response.statusText);
  return page;
}

/** Returns rows with each fold replaced by the rows of the alerts that it has counted. */
export async function unfold(rows) {
  const all = await Promise.all(rows.map(async (row) => {
    if (!isFold(row)) return [row];
    const query = `${row.dataset.query} received:<=${row.dataset.seenAt}`;
    // The page with this order has maxListed rows.
    const page = await load(`/alerts?${new URLSearchParams({ query, sort: 'rule', part: 'live' })}`);
    return [...page.querySelectorAll('tr[data-id]')];
  }));
  return [...new Map(all.flat().map((row) => [row.dataset.id, row])).values()];
}

/** Asks whether to change the status of many alerts. Resolves to false if the person cancels. */
function confirmMany(dialog, question) {
  const [yes, no] = dialog.querySelectorAll('button'), bar = dialog.querySelector('progress');
  const show = (isRunning) => {
    [yes.hidden, bar.hidden, no.textContent] = [isRunning, !isRunning, isRunning ? 'Stop' : 'Cancel'];
  };
  dialog.querySelector('h2').textContent = question;
  dialog.querySelector('[role=status]').textContent = '';
  show(false);
  dialog.showModal();
  return new Promise((resolve) => {
    yes.onclick = () => { show(true); resolve(true); };
    dialog.onclose = () => { if (!dialog.open) resolve(false); };
  });
}

/**
 * Sets the status of all alerts of the folds among the rows. Resolves to the number of changed alerts and, unless all
 * were changed, to the reason.
 */
export async function changeFolds(status, reason, rows) {
  const dialog = document.getElementById('many'), bar = dialog.querySelector('progress');
  const folds = rows.filter(isFold).map((row) => ({ ...row.dataset })); // as confirmed, even if the rows grow
  const total = alertsIn(rows);
  dialog.querySelector('#many-rules').textContent = [...new Set(rows.map((row) => row.querySelector('.title a').textContent))].join('\n');
  Object.assign(bar, { max: total, value: 0 });
  const counts = { changed: 0, failed: 0, done: 0 };
  if (!await confirmMany(dialog, `Mark ${number(total)} alerts as ${status.replace('_', ' ')}?`)) {
    return { changed: 0, problem: 'Cancelled.' };
  }
  try {
    for (const { query, seenAt } of folds) {
      let after = '';
      do {
        if (!dialog.open) throw new Error('Stopped.');
        const form = new URLSearchParams({ query, seen_at: seenAt, status, reason, after, ...counts, part: 'live' });
        const fields = (await load('/alerts/matching', form)).querySelector('#matching').elements;
        for (const name of Object.keys(counts)) counts[name] = Number(fields[name].value);
        after = fields.after.value;
        bar.value = counts.done;
        dialog.querySelector('[role=status]').textContent = `${number(counts.done)} of ${number(total)}`;
      } while (after);
    }
    return { changed: counts.changed, problem: counts.failed ? `${number(counts.failed)} have changed meanwhile.` : '' };
  } catch (e) {
    return { changed: counts.changed, problem: `${e.message} Repeat the change for the rest.` };
  } finally {
    dialog.close();
  }
}
