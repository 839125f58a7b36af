// Runs keyboard shortcuts, and keeps typed text from running as shortcuts. Text is often typed blindly, so its field may be
// missing: an update has removed it, or it is on a page that is still loading.

const typedKey = 'aurora-typed-at'; // in the session, because a text can go on while the next page loads
const pause = 1_000;    // milliseconds without a key that end a text
const loadTime = 5_000; // milliseconds in which a loading page may have missed keys

const expectText = () => sessionStorage.setItem(typedKey, Date.now());
const endText = () => sessionStorage.removeItem(typedKey);
const typedWithin = (ms) => Date.now() - Number(sessionStorage.getItem(typedKey)) < ms;

let leaving = false; // whether a shortcut has asked for another page

/** Reports whether single letters are shortcuts. Each person can switch them off. */
export const keysAreOn = () => localStorage.getItem('aurora-keys') !== 'off';

/** Reports whether an element reads keys itself. */
export const isField = (element) => element.matches?.('input:not([type=checkbox]), select, textarea');

/** Ignores shortcuts until the next page is shown, because they are meant for that page. */
export function leave() { leaving = true; }

/**
 * Listens for shortcuts. The function actions returns the action of each key for an event. The keys in textKeys are followed
 * by text. The function say shows why keys were ignored.
 */
export function listen(actions, textKeys, say) {
  if (typedWithin(loadTime)) expectText();
  addEventListener('pageshow', () => { leaving = false; });
  document.addEventListener('pointerdown', endText);
  document.addEventListener('keydown', (e) => {
    const letter = e.key?.length === 1, field = isField(e.target);
    if (e.key === 'Escape') leaving = false; // it stops the loading
    if (['Escape', 'Enter', 'Tab'].includes(e.key)) endText();
    if (e.defaultPrevented || e.ctrlKey || e.metaKey || e.altKey) return;
    if (letter && field && !e.target.matches('select')) expectText();
    if (document.querySelector('dialog[open]') || field && e.key !== 'Escape') return;
    if (letter && (!keysAreOn() || e.target.closest?.('.closing[open], .assigning[open]'))) return;
    if (letter && typedWithin(pause)) {
      e.preventDefault();
      expectText();
      say('Keys ignored: no field is open for your text. Press Esc to use shortcuts.', true);
      return;
    }
    const action = actions(e)[e.key];
    if (!action) return;
    if (e.key !== 'Escape') e.preventDefault();
    if (textKeys.includes(e.key)) expectText();
    if (!leaving) action();
  });
}
