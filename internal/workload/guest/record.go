package guest

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"

	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/tool"
)

// Records are small files beside the marker. They tell a fresh host what a migration has begun. Like
// QEMU, they do not survive a reboot.

func writeRecord(file string, record any) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(tool.MarkerDir, 0o755); err != nil {
		return err
	}
	return atomicfile.WriteVolatile(file, text, 0o600)
}

// readRecord returns nil if there is no record, and the zero record if it is unreadable.
func readRecord[T any](file string) *T {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	record := new(T)
	if json.Unmarshal(text, record) != nil {
		return new(T)
	}
	return record
}

// removeFile removes a file that may be missing.
func removeFile(file string) error {
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
