package mscluster

import (
	"time"

	"github.com/prometheus/procfs"

	"clusd/internal/winproto/cim"
)

// The columns in this file are null if /proc lacks their files, which systemd can hide.

// bootColumn returns the column of Win32_OperatingSystem for the time of this machine's boot.
func bootColumn() column {
	return procColumn("LastBootUpTime", func(proc procfs.FS) values {
		stat, err := proc.Stat()
		if err != nil {
			return nil
		}
		return values{cim.FormatDateTime(time.Unix(int64(stat.BootTime), 0))}
	})
}

// memoryColumn returns a column for the size of this machine's memory, in units of some bytes.
func memoryColumn(name string, unit uint64) column {
	return procColumn(name, func(proc procfs.FS) values {
		memory, err := proc.Meminfo()
		if err != nil || memory.MemTotalBytes == nil {
			return nil
		}
		return values{*memory.MemTotalBytes / unit}
	})
}

func procColumn(name string, read func(procfs.FS) values) column {
	return columns(name, func(*call, row) (values, error) {
		proc, err := procfs.NewDefaultFS()
		if err != nil {
			return nil, err
		}
		return read(proc), nil
	})
}
