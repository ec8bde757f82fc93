/** The last lines that a resource's program wrote. */
export function Excerpt({ lines }: { lines?: string[] }) {
  return lines?.length ? <pre class="excerpt">{lines.join("\n")}</pre> : null;
}
