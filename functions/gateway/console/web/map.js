// Keeps the title of the window like the heading of the page, highlights a link when an alert arrives over it, and applies
// the filter of the links without a button.

import { morph } from '/assets/morph.js';
import { onLive } from '/assets/live.js';

const lit = new Set(); // IDs of the sites whose alerts have just arrived

/** Highlights the lines of these sites, and that of this site, over which all alerts arrive. */
function highlight(root) {
  for (const line of root.querySelectorAll('#map [data-peer]')) {
    const { peer } = line.dataset;
    line.classList.toggle('pulse', lit.has(peer) || lit.size > 0 && peer === document.body.dataset.site);
  }
}

export function start() {
  onLive((live, next) => {
    highlight(next); // updates do not end the highlight
    const [before, after] = [live, next].map((part) => part.querySelector('h1')?.textContent);
    if (before && after) document.title = document.title.replace(before, () => after);
    morph(live, next);
  });
  document.addEventListener('change', (e) => e.target.closest('#link-filter')?.requestSubmit());
  document.addEventListener('mesh', (e) => {
    const site = e.detail.kind === 'alert-stored' && e.detail.event.alert?.origin?.site_id;
    if (!site || lit.has(site) || matchMedia('(prefers-reduced-motion: reduce)').matches) return;
    lit.add(site);
    highlight(document);
    setTimeout(() => { lit.delete(site); highlight(document); }, 1_500);
  });
}
