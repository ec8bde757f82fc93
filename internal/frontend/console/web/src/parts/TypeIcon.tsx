import { Box, Cog, FolderOpen, Globe, HardDrive, Monitor, Network, Terminal } from "lucide-preact";

const icons = [
  [/address|ipaddr/i, Network],
  [/network name/i, Globe],
  [/disk|storage|filesystem|lvm/i, HardDrive],
  [/share|file server/i, FolderOpen],
  [/virtual machine/i, Monitor],
  [/container/i, Box],
  [/application|script/i, Terminal],
] as const;

export function TypeIcon({ type }: { type: string }) {
  const Icon = icons.find(([pattern]) => pattern.test(type))?.[1] ?? Cog;
  return (
    <span class="type-icon">
      <Icon />
    </span>
  );
}
