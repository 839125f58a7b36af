// Shows times in the zone of the browser, if the person has chosen that. The server writes each time in UTC; data-form of a
// <time> names the form in which to write it again. Elements with data-zone contain the name of the zone.

const chosen = 'aurora-local-time';
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const two = (n) => String(n).padStart(2, '0');
const isLocal = () => localStorage.getItem(chosen) === 'on';

/** Returns a date whose UTC fields are the clock of the chosen zone. */
const shifted = (t) => new Date(t - (isLocal() ? t.getTimezoneOffset() * 60_000 : 0));

const forms = {
  minute: (t) => t.toISOString().slice(11, 16),
  second: (t) => t.toISOString().slice(11, 19),
  full: (t) => t.toISOString().slice(0, 19).replace('T', ' '),
  moment(t) { // like formatMoment in text.go
    const now = shifted(new Date());
    const day = `${t.getUTCDate()} ${months[t.getUTCMonth()]}`;
    if (t.toISOString().slice(0, 10) === now.toISOString().slice(0, 10)) return forms.second(t);
    const isRecent = t.getUTCFullYear() === now.getUTCFullYear() || now - t < 300 * 86_400_000;
    return isRecent ? `${day} ${forms.minute(t)}` : `${day} ${t.getUTCFullYear()} ${forms.second(t)}`;
  },
};

/** Returns the chosen zone by its present offset, such as "UTC+5:30". */
function zoneName() {
  const minutes = isLocal() ? -new Date().getTimezoneOffset() : 0;
  const size = Math.abs(minutes);
  return minutes ? `UTC${minutes < 0 ? '−' : '+'}${Math.floor(size / 60)}${size % 60 ? `:${two(size % 60)}` : ''}` : 'UTC';
}

/** Returns the time of day of a date in the chosen zone, with the name of the zone. */
export const timeOfDay = (t) => `${forms.second(shifted(t))} ${zoneName()}`;

function write(element, text) { if (element.textContent !== text) element.textContent = text; }

function convert() {
  for (const time of document.querySelectorAll('time[data-form]')) {
    const at = new Date(time.dateTime.replace(' ', 'T'));
    if (!Number.isNaN(+at)) write(time, forms[time.dataset.form](shifted(at)));
  }
  const zone = zoneName();
  for (const name of document.querySelectorAll('[data-zone]')) write(name, zone);
  updates.takeRecords(); // these changes need no conversion
}

const updates = new MutationObserver(convert);

export function start() {
  const button = document.getElementById('zone');
  if (!button) return;
  const apply = () => {
    button.ariaPressed = isLocal();
    if (isLocal()) updates.observe(document.body, { subtree: true, childList: true, characterData: true, attributeFilter: ['datetime'] });
    else updates.disconnect();
    convert();
  };
  button.hidden = false;
  button.addEventListener('click', () => {
    localStorage.setItem(chosen, isLocal() ? 'off' : 'on');
    apply();
  });
  addEventListener('storage', (e) => { if (e.key === chosen) apply(); }); // from another tab
  if (isLocal()) apply();
}
