// Attaches a file without leaving the page, and shows the progress, because an upload can take minutes.

import { sending } from '/assets/drafts.js';
import { needsSignIn, refresh } from '/assets/live.js';

const maxFile = 64 << 20; // as federation.MaxFile

function say(text, wrong = false) {
  const outcome = document.getElementById('outcome');
  outcome.textContent = text;
  outcome.classList.toggle('failed', wrong);
}

const warn = (e) => e.preventDefault(); // leaving the page would end the upload

function send(form) {
  const { name, size } = form.elements.file.files[0];
  if (size > maxFile) {
    say(`Not attached: ${name} has ${Math.ceil(size / (1 << 20))} MB. A file can have at most 64 MB.`, true);
    return;
  }
  const saved = sending(form);
  const request = new XMLHttpRequest(); // fetch does not report the progress
  const end = (text, wrong) => {
    form.removeAttribute('aria-busy');
    window.removeEventListener('beforeunload', warn);
    say(text, wrong);
  };
  request.upload.addEventListener('progress', (e) => say(`Uploading ${name}: ${Math.floor(100 * e.loaded / e.total)} %`));
  request.addEventListener('error', () => end('Not attached: the site did not answer. Try again.', true));
  request.addEventListener('load', () => {
    end('');
    if (needsSignIn(request.responseURL)) return;
    if (request.status >= 400) {
      const page = new DOMParser().parseFromString(request.responseText, 'text/html');
      end(`Not attached: ${page.querySelector('.problem p')?.textContent ?? request.statusText}`, true);
      return;
    }
    end(`${name} is attached.`);
    form.reset();
    saved();
    form.parentElement.open = false;
    refresh();
  });
  request.open('POST', form.action);
  request.send(new FormData(form));
  form.setAttribute('aria-busy', 'true');
  window.addEventListener('beforeunload', warn);
  say(`Uploading ${name} …`);
}

export function start() {
  document.addEventListener('submit', (e) => {
    if (!e.target.closest('.attaching')) return;
    e.preventDefault();
    if (!e.target.getAttribute('aria-busy')) send(e.target);
  });
}
