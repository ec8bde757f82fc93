import {
  Box,
  CircleDashed,
  Database,
  FolderOpen,
  HardDrive,
  Monitor,
  Network,
  Settings,
  type LucideIcon,
} from "lucide-preact";
import type { Application } from "../api/types";

interface Kind {
  label: string;
  icon: LucideIcon;
}

const kinds: Partial<Record<Application["kind"], Kind>> = {
  database: { label: "Database", icon: Database },
  "virtual-machine": { label: "Virtual machine", icon: Monitor },
  "file-server": { label: "File server", icon: FolderOpen },
  container: { label: "Container", icon: Box },
  service: { label: "Service", icon: Settings },
  disk: { label: "Disk", icon: HardDrive },
  address: { label: "Address", icon: Network },
  empty: { label: "Empty", icon: CircleDashed },
};

/** Returns the name and icon of an application's kind. A newer node may know more kinds. */
export const kindOf = ({ kind }: Application): Kind =>
  kinds[kind] ?? { label: kind, icon: Settings };
