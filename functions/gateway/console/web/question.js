// Asks before a change that reaches further than the person may think.

/**
 * Shows a question with a list and a note. Resolves to false if the person cancels, and otherwise leaves the dialog open,
 * so that it can show a progress bar. With isRisky, Enter cancels.
 */
export function ask(question, lines, note, answer, isRisky = false) {
  const dialog = document.getElementById('many');
  const [yes, no] = dialog.querySelectorAll('button'), bar = dialog.querySelector('progress');
  const show = (isRunning) => {
    [yes.hidden, bar.hidden, no.textContent] = [isRunning, !isRunning, isRunning ? 'Stop' : 'Cancel'];
  };
  dialog.querySelector('h2').textContent = question;
  dialog.querySelector('#many-rules').textContent = shortened([...new Set(lines)]).join('\n');
  dialog.querySelector('#many-note').textContent = note;
  dialog.querySelector('[role=status]').textContent = '';
  yes.textContent = answer;
  show(false);
  dialog.showModal();
  (isRisky ? no : yes).focus();
  return new Promise((resolve) => {
    yes.onclick = () => { show(true); resolve(true); };
    dialog.onclose = () => { if (!dialog.open) resolve(false); };
  });
}

/** Is like ask, but closes the dialog. */
export async function confirm(...question) {
  const isConfirmed = await ask(...question);
  document.getElementById('many').close();
  return isConfirmed;
}

const maxLines = 15;
const shortened = (lines) => (lines.length > maxLines ? [...lines.slice(0, maxLines - 1), `and ${lines.length - maxLines + 1} more`] : lines);

export const number = (n) => n.toLocaleString('en');

export const alerts = (n) => (n === 1 ? '1 alert' : `${number(n)} alerts`);

export const closes = (status) => ['resolved', 'false_positive', 'duplicate'].includes(status);

/** Returns a sentence that names the other people who work on the alerts of rows, or an empty text. */
export function workOfOthers(rows) {
  const names = [...new Set(rows.flatMap((row) => (row.dataset.workers ?? '').split('\n')).filter(Boolean))];
  return names.length ? `This includes the work of ${names.join(', ')}. ` : '';
}
