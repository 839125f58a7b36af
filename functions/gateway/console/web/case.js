// The pages of cases: sends forms without leaving the page, so that a text is not lost if the site does not answer.

import { sending } from '/assets/drafts.js';
import { needsSignIn, refresh, setAddress } from '/assets/live.js';
import { morph } from '/assets/morph.js';
import { closeMenu, openMenu, showPeople } from '/assets/change.js';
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
  const saved = sending(form);
  say('Saving …');
  try {
    const response = await fetch(form.action, { method: 'POST', body, signal: AbortSignal.timeout(15_000) });
    if (needsSignIn(response.url)) return;
    const next = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (next.body.dataset.page !== document.body.dataset.page) { // the change leads to another page, or to an error
      if (response.redirected) saved();
      if (response.redirected) location.href = response.url; else say(`Not saved: ${next.querySelector('.problem p')?.textContent ?? response.statusText}`, true);
      return;
    }
    for (const e of form.querySelectorAll('[data-keep]')) e.removeAttribute('data-keep');
    for (const menu of document.querySelectorAll('.menu[open]')) menu.open = false;
    say('');
    morph($('main'), next.getElementById('main'));
    if (response.redirected) {
      form.reset();
      saved();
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
  document.addEventListener('focusin', (e) => { if (e.target.name === 'person') showPeople(); });
  document.addEventListener('submit', (e) => {
    if (!e.target.matches('[data-stay]')) return;
    e.preventDefault();
    send(e.target, e.submitter);
  });
  document.addEventListener('click', (e) => { // otherwise a typed name would run as shortcuts
    const menu = e.target.closest('summary')?.closest('.menu:not([open]):has(input)');
    if (menu) { e.preventDefault(); openMenu(menu); }
  });
  const preview = (field) => { // it follows the chosen site, also that of a draft
    if (!field?.matches('#change select') || !$('live')) return;
    setAddress(`${location.pathname}?${new URLSearchParams({ [field.name]: field.value })}`);
    refresh();
  };
  preview(document.querySelector('#change select'));
  document.addEventListener('change', (e) => preview(e.target));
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
