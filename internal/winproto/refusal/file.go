package refusal

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"clusd/internal/host/atomicfile"
)

// savePause is the shortest time between two writes of the file.
const savePause = time.Second

// Open returns a log that is kept in a file. It calls failed if the file cannot be read or written,
// and goes on counting. The function stop saves the last changes.
func Open(path string, failed func(error)) (l *Log, stop func()) {
	l, err := Load(path)
	if err != nil {
		failed(err)
		l = new(Log)
	}
	l.changed = make(chan struct{}, 1)
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { l.keepSaved(path, done, failed) })
	return l, func() {
		close(done)
		wg.Wait()
	}
}

// Load reads the file of a log. A missing file gives an empty log.
func Load(path string) (*Log, error) {
	l := new(Log)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	var list []Entry
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	for _, e := range list {
		if !isProbe(e.Kind, e.What) { // earlier releases counted these
			*l.entry(e.Kind, e.What, e.First) = e
		}
	}
	return l, nil
}

// keepSaved writes the file after each change until done is closed. It reports only the first of
// several failures in a row.
func (l *Log) keepSaved(path string, done <-chan struct{}, failed func(error)) {
	failing := false
	for {
		select {
		case <-l.changed:
		case <-done:
			if len(l.changed) == 0 {
				return
			}
			<-l.changed
		}
		err := l.save(path)
		if err != nil && !failing {
			failed(err)
		}
		failing = err != nil
		select {
		case <-time.After(savePause):
		case <-done:
		}
	}
}

// save replaces the file. It does not sync, so that clients cannot slow the database's disk.
func (l *Log) save(path string) error {
	data, err := json.Marshal(l.Entries())
	if err == nil {
		err = atomicfile.WriteVolatile(path, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the refused requests: %w", err)
	}
	return nil
}
