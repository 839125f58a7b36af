// Changes the alerts of folded rows. A few of them are changed like selected alerts, with undo. Many are changed by
// their query, after a confirmation and with a progress bar.

import { needsSignIn } from '/assets/live.js';

export const maxListed = 200; // number of alerts that one request can name
export const maxInCase = 100; // the same for a case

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
    const page = await load(`/alerts?${new URLSearchParams({ query: row.dataset.query, list: 1, part: 'live' })}`); // up to maxListed rows
    return [...page.querySelectorAll('tr[data-id]')];
  }));
  return [...new Map(all.flat().map((row) => [row.dataset.id, row])).values()];
}

/** Asks a question about rows. Resolves to false if the person cancels, and otherwise leaves the dialog open. */
export function confirmMany(rows, question, note, answer) {
  const dialog = document.getElementById('many');
  const [yes, no] = dialog.querySelectorAll('button'), bar = dialog.querySelector('progress');
  const show = (isRunning) => {
    [yes.hidden, bar.hidden, no.textContent] = [isRunning, !isRunning, isRunning ? 'Stop' : 'Cancel'];
  };
  dialog.querySelector('h2').textContent = question;
  dialog.querySelector('#many-rules').textContent = [...new Set(rows.map((row) => row.querySelector('.title a').textContent))].join('\n');
  dialog.querySelector('#many-note').textContent = note;
  dialog.querySelector('[role=status]').textContent = '';
  yes.textContent = answer;
  show(false);
  dialog.showModal();
  return new Promise((resolve) => {
    yes.onclick = () => { show(true); resolve(true); };
    dialog.onclose = () => { if (!dialog.open) resolve(false); };
  });
}

const ownersOf = (fold) => fold.owners.split('\n').filter(Boolean);

/**
 * Sends the fields of a new status or owner for all alerts of the folds among the rows. Resolves to the number of changed
 * alerts, to a warning and, unless all were changed, to the reason.
 */
export async function changeFolds(rows, question, change) {
  const dialog = document.getElementById('many'), bar = dialog.querySelector('progress');
  const folds = rows.filter(isFold).map((row) => ({ ...row.dataset })); // as confirmed, even if the rows grow
  const total = alertsIn(rows), others = [...new Set(folds.flatMap(ownersOf))].filter((name) => name !== document.getElementById('bulk').dataset.me);
  Object.assign(bar, { max: total, value: 0 });
  const counts = { changed: 0, failed: 0, done: 0 };
  const note = `${others.length ? `This includes the alerts of ${others.join(', ')}. ` : ''}A change of so many alerts has no undo. It omits the alerts that arrive from now on. If you stop, you can repeat it later.`;
  const paging = change.status && folds.some((fold) => 'paged' in fold) ? 'Other sites keep paging for these alerts, unless you assign them first, or close them at a site that covers for their origin. ' : '';
  if (!await confirmMany(rows, question, paging + note, 'Change all')) return { changed: 0, problem: 'Cancelled.' };
  try {
    let warning = '';
    for (const fold of folds) {
      let after = '';
      do {
        if (!dialog.open) throw new Error('Stopped.');
        const form = new URLSearchParams({ query: fold.query, seen_at: fold.seenAt, ...change, after, ...counts, part: 'live' });
        for (const name of ownersOf(fold)) form.append('replaces', name);
        const fields = (await load('/alerts/matching', form)).querySelector('#matching').elements;
        for (const name of Object.keys(counts)) counts[name] = Number(fields[name].value);
        [after, warning] = [fields.after.value, fields.note.value || warning];
        bar.value = counts.done;
        dialog.querySelector('[role=status]').textContent = `${number(counts.done)} of ${number(total)}`;
      } while (after);
    }
    return { changed: counts.changed, warning, problem: counts.failed ? `${number(counts.failed)} not changed: ${warning || 'they have changed meanwhile'}.` : '' };
  } catch (e) {
    return { changed: counts.changed, problem: `${e.message} Repeat the change for the rest.` };
  } finally {
    dialog.close();
  }
}
