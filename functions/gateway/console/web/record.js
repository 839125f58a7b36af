// Filters the table of a raw log by the names and values of its fields.

export function start() {
  document.addEventListener('input', (e) => {
    const record = e.target.closest?.('.record');
    if (!record) return;
    const words = e.target.value.toLowerCase().split(/\s+/).filter(Boolean);
    const rows = [...record.querySelectorAll('tbody tr')];
    for (const row of rows) {
      const text = `${row.cells[0].textContent} ${row.cells[1].textContent}`.toLowerCase();
      row.hidden = !words.every((word) => text.includes(word));
    }
    const shown = rows.filter((row) => !row.hidden).length;
    record.querySelector('[role=status]').textContent = words.length ? `${shown} of ${rows.length} fields` : '';
  });
}
