// Says that a text is longer than the data-max of its field, and does not send the form until it fits. The limit that
// browsers offer would cut a pasted text without a message. Like the site, this script counts Unicode code points.

const message = Object.assign(document.createElement('small'), { id: 'too-long', className: 'failed', role: 'alert' });
let marked = null; // the field to which the message belongs

const lengthOf = (field) => [...field.value.trim()].length;
const isTooLong = (field) => field.dataset?.max > 0 && !field.disabled && lengthOf(field) > field.dataset.max;
const number = (n) => Number(n).toLocaleString('en');

function labelOf(field) {
  const label = field.labels[0];
  return field.ariaLabel ?? (label?.querySelector('.hidden') ?? label)?.textContent.trim() ?? field.name;
}

/** Shows or removes the message for a field, and reports whether its text fits. */
export function checkLength(field) {
  const fits = !isTooLong(field);
  if (marked && (!fits || !isTooLong(marked))) {
    marked.removeAttribute('aria-invalid');
    message.remove();
    marked = null;
  }
  if (fits) return true;
  marked = field;
  field.setAttribute('aria-invalid', 'true');
  message.textContent = `${labelOf(field)}: the text has ${number(lengthOf(field))} characters. Use at most ${number(field.dataset.max)}.`;
  (field.closest('label') ?? field).after(message);
  return false;
}

export function start() {
  for (const kind of ['input', 'focusin']) document.addEventListener(kind, (e) => checkLength(e.target));
  addEventListener('submit', (e) => {
    const field = [...e.target.elements].find((f) => isTooLong(f) && !f.closest('.menu:not([open])'));
    if (!field) return;
    e.preventDefault();
    e.stopPropagation();
    field.focus();
    checkLength(field);
  }, { capture: true });
}
