/** What to do about a problem. The text stays as it is, because it may start with a command. */
export function Advice({ text }: { text: string }) {
  return (
    <p class="advice">
      <strong>What to do:</strong> {text}
    </p>
  );
}
