// The page of an alert: the same keys as in the queue, and links to the next and the previous alert of the list that the
// person saw last.

import { refresh } from '/assets/live.js';
import { Changes, closeMenu, openMenu, remembered } from '/assets/change.js';
import { leave, listen } from '/assets/keys.js';

const $ = (id) => document.getElementById(id);

function showPlace() {
  const list = remembered(), i = list?.ids.indexOf($('alert')?.dataset.id) ?? -1;
  if (i < 0 || !list.href.startsWith('/alerts')) return;
  $('back').href = list.href;
  $('filter-name').textContent = list.name;
  $('place').textContent = `${i + 1} of ${list.ids.length}${list.total ? ` shown (${list.total.toLowerCase()})` : ''}`;
  for (const [id, at] of [['previous', i - 1], ['next', i + 1]]) {
    const to = list.ids[at];
    $(id).hidden = !to;
    if (to) $(id).href = `/alerts/${encodeURIComponent(to)}`;
  }
}

function follow(link) {
  if (!link || link.hidden) return;
  leave();
  link.click();
}

export function start() {
  const rows = () => [$('alert')];
  const changes = new Changes({ rowsOf: rows, done: () => { refresh(); changes.look(rows()); } });
  changes.start(rows);
  changes.look(rows());
  showPlace();
  listen((e) => {
    const may = document.querySelector('[data-change]');
    return {
      Escape: () => closeMenu() || e.target.blur?.(), j: () => follow($('next')), k: () => follow($('previous')),
      a: may && (() => changes.assign(rows())), t: may && (() => changes.status('triaged', '', rows())), r: may && (() => changes.status('resolved', '', rows())),
      c: may && (() => openMenu(document.querySelector('.closing'))), A: may && (() => openMenu(document.querySelector('.assigning'))),
      '+': may && (() => follow($('to-case'))), u: may && (() => changes.undo()),
      n: may && (() => document.querySelector('[data-note] textarea').focus()),
    };
  }, ['n', 'c', 'A', '+'], changes.say);
}
