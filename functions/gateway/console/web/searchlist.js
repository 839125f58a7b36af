// The search for a list of values: shows its progress, and keeps the result in the history of the tab, so that the way
// back from an alert does not ask all sites again. The site decides whether a text is a list.

import { needsSignIn } from '/assets/live.js';

const $ = (id) => document.getElementById(id);
let request = null; // controller of the running search

function showProgress(done, all) {
  $('searching').hidden = false;
  Object.assign($('searching').querySelector('progress'), { max: all, value: done });
  $('searching').querySelector('span').textContent = `Searched for ${done} of ${all} values`;
}

function fail(text) {
  const message = Object.assign(document.createElement('p'), { className: 'failed', role: 'alert', textContent: text });
  $('result').replaceChildren(message);
}

/** Shows the lines of progress in a response, and returns the HTML after them. */
async function read(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    text = (text + part.value).replace(/^(?:(\d+)\/(\d+)\n)+/, (_, done, all) => showProgress(done, all) ?? '');
  }
  return text;
}

async function search(body) {
  request?.abort();
  request = new AbortController();
  const { signal } = request, fields = Object.fromEntries(body);
  try {
    const response = await fetch('/search', { method: 'POST', body, signal });
    if (needsSignIn(response.url)) return;
    if (response.status === 204) { location.href = `/search?${body}`; return; }
    if (!response.ok) {
      const page = new DOMParser().parseFromString(await response.text(), 'text/html');
      fail(`Not searched: ${page.querySelector('.problem p')?.textContent ?? response.statusText}`);
      return;
    }
    $('result').replaceChildren();
    $('kind')?.remove();
    document.title = document.title.replace(/^.*, search ·/, 'Search ·');
    const html = await read(response);
    $('result').innerHTML = html;
    history.pushState({ fields, html }, '', '/search');
  } catch {
    if (!signal.aborted) fail('The search did not finish: this site did not answer. Try again.');
  } finally {
    if (!signal.aborted) $('searching').hidden = true;
  }
}

export function start() {
  const form = document.querySelector('.ask'), { value, within, match, sites } = form.elements;
  if (history.state) {
    const { fields, html } = history.state;
    [value.value, within.value, match.checked] = [fields.value, fields.within, 'match' in fields];
    $('result').innerHTML = html;
  }
  addEventListener('popstate', () => { if (!location.hash) location.reload(); });
  value.addEventListener('keydown', (e) => {
    if (e.key !== 'Enter' || e.shiftKey || e.isComposing) return;
    e.preventDefault();
    form.requestSubmit(sites);
  });
  form.addEventListener('submit', (e) => {
    e.preventDefault();
    search(new URLSearchParams(new FormData(form, sites)));
  });
  $('searching').querySelector('button').addEventListener('click', () => {
    request.abort();
    $('searching').hidden = true;
    fail('Stopped. The other sites have seen the values that were searched so far.');
  });
}
