// The pages of cases: sends forms without leaving the page, so that a text is not lost if the site does not answer.

import { refresh, setAddress } from '/assets/live.js';
import { morph } from '/assets/morph.js';
import { closeMenu, openMenu } from '/assets/change.js';
import { keysAreOn } from '/assets/keys.js';

const $ = (id) => document.getElementById(id);

function say(text, wrong = false) {
  $('outcome').textContent = text;
  $('outcome').classList.toggle('failed', wrong);
}

async function send(form, button) {
  const body = new URLSearchParams(new FormData(form, button));
  if (form.getAttribute('aria-busy')) return; // a second click
  form.setAttribute('aria-busy', 'true');
  say('Saving …');
  try {
    const response = await fetch(form.action, { method: 'POST', body, signal: AbortSignal.timeout(15_000) });
    const next = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (next.body.dataset.page !== document.body.dataset.page) { // the change leads to another page, or to an error
      if (response.redirected) location.href = response.url; else say(`Not saved: ${next.querySelector('.problem p')?.textContent ?? response.statusText}`, true);
      return;
    }
    for (const e of form.querySelectorAll('[data-keep]')) e.removeAttribute('data-keep');
    for (const menu of document.querySelectorAll('.menu[open]')) menu.open = false;
    say('');
    morph($('main'), next.getElementById('main'));
    if (response.redirected) {
      form.reset();
      setAddress(next.body.dataset.refresh);
    }
    document.querySelector('[aria-invalid]')?.focus();
  } catch {
    say('Not saved: the site did not answer. Your text is still here. Try again.', true);
  } finally {
    form.removeAttribute('aria-busy');
  }
}

export function start() {
  document.addEventListener('submit', (e) => {
    if (!e.target.matches('[data-stay]')) return;
    e.preventDefault();
    send(e.target, e.submitter);
  });
  document.addEventListener('click', (e) => { // otherwise a typed name would run as shortcuts
    const menu = e.target.closest('summary')?.closest('.menu:not([open]):has(input)');
    if (menu) { e.preventDefault(); openMenu(menu); }
  });
  document.addEventListener('change', (e) => { // the preview follows the chosen site
    if (!e.target.matches('#change select') || !$('live')) return;
    setAddress(`${location.pathname}?${new URLSearchParams({ [e.target.name]: e.target.value })}`);
    refresh();
  });
  document.addEventListener('keydown', (e) => {
    if (e.ctrlKey || e.metaKey) {
      if (e.key === 'Enter' && e.target.matches('.noting textarea')) e.target.form.requestSubmit();
      return;
    }
    if (e.key === 'Escape') closeMenu();
    if (e.key !== 'n' || e.altKey || e.target.matches?.('input, select, textarea') || !keysAreOn() || !$('note')) return;
    e.preventDefault();
    $('note').focus();
  });
}
