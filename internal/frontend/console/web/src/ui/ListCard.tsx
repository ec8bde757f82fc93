import type { ComponentChildren } from "preact";
import { allowed, type Action } from "../actions/action";
import { mayChange } from "../state/session";
import type { Loaded } from "../state/useLoad";
import { ActionButton } from "./ActionButton";
import { Await } from "./Await";
import { Card } from "./Card";
import { Menu } from "./Menu";
import { Table, type Column } from "./Table";

interface Props<T> {
  title: string;
  loaded: Loaded<T[]>;
  columns: Column<T>[];
  nameOf: (row: T) => string;
  add: Action;
  actionsOf: (row: T) => Action[];
  /** Shown if the list is empty. */
  children: ComponentChildren;
}

/** A table with a button that adds a row, and a menu for each row. */
export function ListCard<T>({
  title,
  loaded,
  columns,
  nameOf,
  add,
  actionsOf,
  children,
}: Props<T>) {
  const menu: Column<T> = {
    title: "Actions",
    class: "end",
    cell: (row) => <Menu label={`Actions for ${nameOf(row)}`} actions={allowed(actionsOf(row))} />,
  };
  return (
    <Card title={title} aside={mayChange.value && <ActionButton action={add} />} flush>
      <Await loaded={loaded}>
        {(rows) =>
          rows.length === 0 ? (
            children
          ) : (
            <Table label={title} columns={[...columns, menu]} rows={rows} rowKey={nameOf} />
          )
        }
      </Await>
    </Card>
  );
}
