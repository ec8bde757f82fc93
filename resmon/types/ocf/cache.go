package ocf

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Meta-data is cached under the name and the content of an agent. It can also depend on libraries
// and other files, so List asks the agents that are in use again from time to time. Resource hosts
// never list, and see the new answer in the cache.

// Limits of that refresh.
const (
	refreshAge   = 5 * time.Minute // between two queries of an agent
	maxRefreshed = 8               // agents in one List
)

// known is the meta-data of a file.
type known struct {
	agent   Agent
	refusal string // see types.Info

	file, entry stamp     // of the agent and of kept
	kept        string    // the file in the cache, or ""
	asked       time.Time // when this process last ran the agent; zero if it never did
	used        bool      // Find has returned it
}

// stamp identifies the version of a file without reading it.
type stamp struct {
	inode    uint64
	size     int64
	modified time.Time
}

// stampOf returns the stamp of a file, which is zero if the file does not exist.
func stampOf(path string) stamp {
	s, err := os.Stat(path)
	if err != nil {
		return stamp{}
	}
	file := stamp{size: s.Size(), modified: s.ModTime()}
	if sys, ok := s.Sys().(*syscall.Stat_t); ok {
		file.inode = sys.Ino
	}
	return file
}

// load returns the meta-data of an agent: from memory, from the cache, or from the agent.
func (a *Agents) load(ctx context.Context, path string, used bool) (k known, err error) {
	a.mu.Lock()
	k, ok := a.known[path]
	a.mu.Unlock()
	// A deleted cache is no reason to run the agent, which a forced stop would have to wait for.
	if cached := stampOf(k.kept); !ok || k.file != stampOf(path) || cached != k.entry && cached != (stamp{}) {
		if k, err = a.read(ctx, path, false); err != nil {
			return k, err
		}
	} else if k.used || !used {
		return k, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	k.used = used || a.known[path].used
	a.known[path] = k
	return k, nil
}

// read reads the meta-data of an agent from the cache. It runs the agent if that fails or ask is set.
func (a *Agents) read(ctx context.Context, path string, ask bool) (known, error) {
	provider, name := filepath.Base(filepath.Dir(path)), filepath.Base(path)
	k := known{file: stampOf(path)}
	script, err := os.ReadFile(path)
	if err != nil {
		return k, err
	}
	if a.cache != "" {
		k.kept = filepath.Join(a.cache, fmt.Sprintf("%x.xml", sha256.Sum256(append([]byte(provider+"/"+name+"\x00"), script...))))
	}
	k.entry = stampOf(k.kept)
	cached, _ := os.ReadFile(k.kept) // no text is no meta-data
	if k.agent, err = ParseMetadata(provider, name, cached); err != nil || ask {
		text, failed := askMetadata(ctx, path)
		if failed != nil {
			return k, fmt.Errorf("meta-data of %s: %w", Prefix+provider+":"+name, failed)
		}
		if k.agent, err = ParseMetadata(provider, name, text); err != nil {
			return k, err
		}
		if k.asked = time.Now(); k.kept != "" && !bytes.Equal(text, cached) {
			_ = keep(k.kept, text) // without the cache, loading is only slower
			k.entry = stampOf(k.kept)
		}
	}
	k.refusal = k.agent.pathRefusal(script)
	return k, nil
}

// refresh asks the agents that are in use again. One that fails keeps its meta-data, so that its
// resources can still be stopped.
func (a *Agents) refresh(ctx context.Context) {
	var due []string
	a.mu.Lock()
	for path, k := range a.known {
		if k.used && time.Since(k.asked) >= refreshAge && len(due) < maxRefreshed {
			k.asked = time.Now()
			a.known[path], due = k, append(due, path)
		}
	}
	a.mu.Unlock()
	for _, path := range due {
		a.reread(ctx, path)
	}
}

// reread asks one agent again.
func (a *Agents) reread(ctx context.Context, path string) {
	k, err := a.read(ctx, path, true)
	if err != nil {
		return
	}
	k.used = true
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known[path] = k
}
