// Keeps the unsent note of each alert until the tab is closed.
// Note forms have autocomplete="off", so that a reload does not bring back a note that was sent a moment ago.

const read = (id) => sessionStorage.getItem(`aurora-draft-${id}`) ?? '';

function write(id, text) {
  if (text) sessionStorage.setItem(`aurora-draft-${id}`, text); else sessionStorage.removeItem(`aurora-draft-${id}`);
}

/** Stores the text of a note form as the draft of its alert, and whether the notes on this alert stay at this site. */
export function saveDraft({ elements: { id, text, this_site_only: siteOnly } }) {
  write(id.value, text.value);
  write(`site-only-${id.value}`, siteOnly.checked ? 'on' : '');
}

/** Removes a text that is being sent from the start of a draft. */
export function removeFromDraft(id, text) {
  if (read(id).startsWith(text)) write(id, read(id).slice(text.length).trimStart());
  showDrafts();
}

/** Puts a text that could not be sent before the text that was typed since. */
export function returnToDraft(id, text) {
  write(id, [text, read(id)].filter(Boolean).join('\n'));
  showDrafts();
}

/** Fills each note form of the page with the draft of its alert. */
export function showDrafts() {
  for (const { elements: { id, text, this_site_only: siteOnly } } of document.querySelectorAll('[data-note]')) {
    if (text.value !== read(id.value)) text.value = read(id.value); // setting a value moves the caret
    siteOnly.checked = read(`site-only-${id.value}`) !== '';
  }
}
