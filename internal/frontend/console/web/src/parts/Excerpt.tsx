/** The last lines that a resource's program wrote. */
export function Excerpt({ lines }: { lines?: string[] }) {
  return lines?.length ? (
    <pre class="excerpt" tabIndex={0}>
      {lines.join("\n")}
    </pre>
  ) : null;
}
