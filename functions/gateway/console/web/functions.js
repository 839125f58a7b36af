// Calls own functions from the menus of an alert, without leaving the page. Progress, result and error appear in the fixed
// place for results.

import { needsSignIn, refresh } from '/assets/live.js';

const running = new Set(); // the forms of the calls that have not ended, as text; a second click starts no second call
const maxFailures = 5;     // requests in a row without an answer, after which the state counts as unknown

function failure(text) {
  return Object.assign(document.createElement('span'), { className: 'call failed', textContent: text });
}

const say = (element) => document.getElementById('outcome').replaceChildren(element);

/** Returns the element with the state of a call. If the site rejects the request, the element has its reason. */
async function request(path, options, rejected) {
  const response = await fetch(path, { ...options, signal: AbortSignal.timeout(15_000) });
  if (response.redirected) { // the site needs the name of the person, or the session has ended
    if (!needsSignIn(response.url)) location.reload();
    return failure(`${rejected}: sign in again.`);
  }
  if (response.status >= 500 && !options) throw new Error(response.statusText); // reading the state can be repeated
  const page = document.createElement('div');
  page.innerHTML = await response.text();
  return page.querySelector('[data-state]') ?? failure(`${rejected}: ${page.querySelector('p')?.textContent ?? response.statusText}`);
}

/** Starts a call, and returns the element with its last state. */
async function call(action, name, form) {
  let state = await request(action, { method: 'POST', body: form }, `${name} was not started`);
  for (let wait = 100, failures = 0; state.dataset.state === 'waiting'; wait = Math.min(wait * 1.5, 2_000)) {
    await new Promise((resolve) => { setTimeout(resolve, wait); });
    try {
      state = await request(`${state.dataset.path}&part=live`, undefined, `The result of ${name} is not known`);
      failures = 0;
    } catch (e) {
      failures += 1;
      if (failures >= maxFailures) throw e;
    }
  }
  return state;
}

export function start() {
  document.addEventListener('submit', async (e) => {
    const button = e.submitter;
    if (!e.target.matches('[data-call]') || !button) return;
    e.preventDefault();
    const name = button.value, form = new URLSearchParams(new FormData(e.target)), menu = button.closest('.menu');
    form.set('name', name);
    form.set('part', 'live');
    if (button.dataset.confirm) form.set('confirmed', '1'); // console.js has asked
    menu.open = false;
    menu.querySelector('summary').focus();
    say(Object.assign(document.createElement('span'), { className: 'call', textContent: `Running ${name} …` }));
    const key = form.toString();
    if (running.has(key)) return;
    running.add(key);
    try {
      const state = await call(e.target.getAttribute('action'), name, form);
      state.title = state.textContent; // a long error is cut off
      say(state);
    } catch {
      say(failure(`The result of ${name} is not known: the site did not answer. Check the alert before you run it again.`));
    }
    running.delete(key);
    refresh();
    document.dispatchEvent(new Event('called'));
  });
}
