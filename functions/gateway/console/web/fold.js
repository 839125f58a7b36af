// Changes the alerts of folded rows. A few of them are changed like selected alerts, with undo. Many are changed by
// their query, after a confirmation and with a progress bar.

import { needsSignIn } from '/assets/live.js';
import { alerts, ask, closes, number, workOfOthers } from '/assets/question.js';

export const maxListed = 200; // number of alerts that one request can name
export const maxInCase = 500; // the same for a case

export const isFold = (row) => 'fold' in row.dataset;

/** Returns the number of alerts for which rows stand. */
export const alertsIn = (rows) => rows.reduce((n, row) => n + Number(row.dataset.fold ?? 1), 0);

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

/** Returns the rows of up to maxListed alerts that match a query. */
async function list(query) {
  const page = await load(`/alerts?${new URLSearchParams({ query, list: 1, part: 'live' })}`);
  return [...page.querySelectorAll('tr[data-id]')];
}

/**
 * Returns rows with each fold replaced by the rows of the alerts that it has counted. With isClosing, these count as seen
 * when the fold was, so that the site reports those that have changed since.
 */
export async function unfold(rows, isClosing) {
  const all = await Promise.all(rows.map(async (row) => {
    if (!isFold(row)) return [row];
    const { query, seenAt } = row.dataset, members = await list(query);
    for (const { dataset } of isClosing ? members : []) {
      Object.assign(dataset, { inFold: '', seen: `${dataset.id}@${seenAt}`, saw: '' });
    }
    return members;
  }));
  return [...new Map(all.flat().map((row) => [row.dataset.id, row])).values()];
}

/** Returns a line for each rule of a row. */
export function rulesOf(row) {
  const panel = row.querySelector('template')?.content, items = [...panel?.querySelectorAll('.rules li') ?? []];
  if (!items.length) return [row.querySelector('.title a').textContent];
  const lines = items.map((li) => `${li.querySelector('.line').textContent}: ${li.querySelector('.end').textContent}`);
  const more = Number(row.dataset.rules) - items.length;
  return more > 0 ? [...lines, `and ${number(more)} more rules`] : lines;
}

const ownersOf = (fold) => fold.owners.split('\n').filter(Boolean);

/**
 * Sends the fields of a new status or owner for all alerts of the folds among the rows. Resolves to the number of changed
 * alerts, to a warning and, unless all were changed, to the reason.
 */
export async function changeFolds(rows, question, change) {
  const dialog = document.getElementById('many'), bar = dialog.querySelector('progress');
  const folds = rows.filter(isFold).map((row) => ({ ...row.dataset })); // as confirmed, even if the rows grow
  const total = alertsIn(rows), inFolds = alertsIn(rows.filter(isFold)), lines = rows.flatMap(rulesOf);
  Object.assign(bar, { max: total, value: 0 });
  const counts = { changed: 0, failed: 0, done: 0 };
  const isPaged = (fold) => 'paged' in fold && !(closes(change.status) && fold.where.startsWith('here and at'));
  const paging = change.status && folds.some(isPaged) ? 'Other sites keep paging for these alerts, unless you assign them first. ' : '';
  try {
    const taken = closes(change.status) ? await Promise.all(folds.map((fold) => list(`${fold.query} is:taken`))) : [];
    const where = closes(change.status) ? `This closes them ${[...new Set(folds.map((fold) => fold.where))].join(', or ')}. ` : '';
    const note = `${where}${workOfOthers([...rows, ...taken.flat()])}A change of so many alerts has no undo. It omits the alerts that have arrived since you selected them. If you stop, you can repeat it later.`;
    if (!await ask(question, lines, paging + note, 'Change all')) return { changed: 0, problem: 'Cancelled.' };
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
    if (change.status && counts.done < inFolds) warning = `${alerts(inFolds - counts.done)} changed meanwhile, and kept their status`;
    return { changed: counts.changed, warning, problem: counts.failed ? `${number(counts.failed)} not changed: ${warning || 'they have changed meanwhile'}.` : '' };
  } catch (e) {
    return { changed: counts.changed, problem: `${e.message} Repeat the change for the rest.` };
  } finally {
    dialog.close();
  }
}
