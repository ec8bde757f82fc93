import { Search } from "lucide-preact";

interface Props {
  label: string;
  value: string;
  onInput: (value: string) => void;
}

export function FilterBox({ label, value, onInput }: Props) {
  return (
    <div class="filter">
      <Search />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={value}
        onInput={(e) => onInput(e.currentTarget.value)}
        onKeyDown={(e) => e.key === "Enter" && e.preventDefault()}
      />
    </div>
  );
}
