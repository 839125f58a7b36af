// The pages of Settings.

/** Copies the text before a button. Without TLS, browsers have no clipboard, so it also selects the text. */
async function copy(button) {
  const text = button.previousElementSibling;
  getSelection().selectAllChildren(text);
  try {
    await navigator.clipboard.writeText(text.textContent);
    button.textContent = 'Copied';
  } catch {
    button.textContent = 'Press Ctrl+C';
  }
}

export function start() {
  document.addEventListener('click', (e) => { if (e.target.matches?.('.copyable button')) copy(e.target); });
  // The button in the preview saves the values that the preview shows.
  document.getElementById('gate')?.addEventListener('input', () => document.getElementById('preview')?.remove());
  // Reloading a result must not send its form again: that would make another key or link.
  const part = document.querySelector('.settings-parts [aria-current]');
  if (part && document.getElementById('result') && !location.search) history.replaceState(null, '', part.href);
}
