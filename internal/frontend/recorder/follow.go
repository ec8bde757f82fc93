package recorder

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
	"clusd/internal/api/recording"
	"clusd/internal/cluster/recordingstore"
)

const (
	// followInterval is how often a node reads the switch and writes its file. A node that is up
	// during a start or stop is also asked, and follows at once.
	followInterval = 2 * time.Second
	// catchUpTimeout limits the wait for the latest switch, within the time for an answer to a node.
	catchUpTimeout = time.Second
)

// Follow makes the recorder follow the switch in db until stop is called. A recording then goes on
// until its end, because a stopped node still serves some interfaces.
func (r *Recorder) Follow(db *clusdb.DB) (stop func()) {
	r.follow(db)
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		next := tick.New(followInterval)
		defer next.Stop()
		for {
			select {
			case <-done:
				return
			case <-next.C:
				r.follow(db)
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}

// follow applies the switch of the local replica. If that cannot be read, the last one stays.
func (r *Recorder) follow(db *clusdb.DB) {
	r.disk.Lock()
	defer r.disk.Unlock()
	var s recording.Setting
	if err := db.Local(func(tx *registry.Tx) (err error) { s, err = recordingstore.Read(tx); return err }); err != nil {
		s = r.setting
	}
	r.apply(s, db.Now)
}

// Handler returns a function for db.OnAsked. It answers a recording.Question, and passes other
// questions to next.
func (r *Recorder) Handler(db *clusdb.DB, next func(context.Context, []byte) ([]byte, error)) func(context.Context, []byte) ([]byte, error) {
	return func(ctx context.Context, question []byte) ([]byte, error) {
		var q recording.Question
		if json.Unmarshal(question, &q) != nil || q.Kind != recording.QuestionKind {
			return next(ctx, question)
		}
		if q.Page != nil {
			data, err := r.read(q.Page)
			if err != nil {
				return json.Marshal(recording.Page{Problem: err.Error()})
			}
			return json.Marshal(recording.Page{Data: data})
		}
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_ = db.View(ctx, func(*registry.Tx) error { return nil }) // without quorum the local switch counts
		r.follow(db)
		return json.Marshal(r.status())
	}
}

// read returns one page of a part.
func (r *Recorder) read(q *recording.PageRequest) ([]byte, error) {
	if q.Part == recording.WindowsReport {
		report, err := json.Marshal(r.cfg.WindowsReport())
		if err != nil {
			return nil, err
		}
		return readPage(bytes.NewReader(report), q.Offset)
	}
	r.disk.Lock()
	defer r.disk.Unlock()
	if !q.Started.Equal(r.setting.Started) {
		return nil, errors.New("a new recording has replaced the one that was asked for")
	}
	r.flush()
	f, err := os.Open(r.path(q.Started))
	if err != nil {
		return nil, err
	}
	data, err := readPage(f, q.Offset)
	return data, errors.Join(err, f.Close())
}

func readPage(from io.ReaderAt, offset int64) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(from, offset, recording.PageBytes))
}
