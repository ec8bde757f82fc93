import { ArrowDown, ArrowUp } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Checkbox } from "./Checkbox";
import { compareText } from "./text";

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  /** Makes the column sortable. */
  sort?: (row: T) => string | number;
  /** "wide" columns are hidden on a phone. "end" is the column of buttons, without a title. */
  class?: "wide" | "end";
}

/** The selected rows, by their keys. */
export interface Selection<T> {
  keys: ReadonlySet<string>;
  nameOf: (row: T) => string;
  onChange: (keys: ReadonlySet<string>) => void;
}

interface Props<T> {
  label: string;
  columns: Column<T>[];
  rows: T[];
  rowKey: (row: T) => string;
  selection?: Selection<T>;
}

/** Limits the rows in the page, so that its cost does not grow with the cluster. */
const pageSize = 50;

const compare = (a: string | number, b: string | number) =>
  typeof a === "number" && typeof b === "number" ? a - b : compareText(String(a), String(b));

export function Table<T>({ label, columns, rows, rowKey, selection }: Props<T>) {
  const [order, setOrder] = useState({ title: "", sign: 1 });
  const [wanted, setPage] = useState(0);
  const by = columns.find((c) => c.title === order.title)?.sort;
  const sorted = by ? rows.toSorted((a, b) => order.sign * compare(by(a), by(b))) : rows;
  const pages = Math.ceil(rows.length / pageSize);
  const page = Math.max(0, Math.min(wanted, pages - 1));
  const first = page * pageSize;
  const shown = sorted.slice(first, first + pageSize);

  function selector({ keys, onChange }: Selection<T>, name: string, covered: T[]) {
    const own = new Set(covered.map(rowKey));
    const toggle = (on: boolean) =>
      onChange(new Set(on ? [...keys, ...own] : [...keys].filter((key) => !own.has(key))));
    return (
      <Checkbox checked={[...own].every((key) => keys.has(key))} onChange={toggle}>
        <span class="unseen">Select {name}</span>
      </Checkbox>
    );
  }

  function heading({ title, sort, class: kind }: Column<T>) {
    const sign = order.title === title ? order.sign : 0;
    const direction = sign === 0 ? undefined : sign > 0 ? "ascending" : "descending";
    function reorder() {
      setOrder({ title, sign: -sign || 1 });
      setPage(0);
    }
    return (
      <th key={title} scope="col" class={kind} aria-sort={direction}>
        {sort ? (
          <button type="button" onClick={reorder}>
            {title}
            {direction && (sign > 0 ? <ArrowUp /> : <ArrowDown />)}
          </button>
        ) : (
          <span class={kind === "end" ? "unseen" : undefined}>{title}</span>
        )}
      </th>
    );
  }

  return (
    <div class="table">
      <table aria-label={label}>
        <thead>
          <tr>
            {selection && (
              <th scope="col" class="select">
                {selector(selection, "all", rows)}
              </th>
            )}
            {columns.map(heading)}
          </tr>
        </thead>
        <tbody>
          {shown.map((row) => (
            <tr key={rowKey(row)}>
              {selection && (
                <td class="select">{selector(selection, selection.nameOf(row), [row])}</td>
              )}
              {columns.map((c) => (
                <td key={c.title} class={c.class}>
                  {c.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {pages > 1 && (
        <footer class="row">
          <span class="muted grow">
            {first + 1} to {first + shown.length} of {rows.length.toLocaleString("en")}
          </span>
          <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button type="button" disabled={page === pages - 1} onClick={() => setPage(page + 1)}>
            Next
          </button>
        </footer>
      )}
    </div>
  );
}
