package accounts

import (
	"slices"
	"testing"

	"clusd/clusdb"
)

type withCopies struct {
	Database
	copies []clusdb.CopyStatus
}

func (w withCopies) Status() (clusdb.Status, error) { return clusdb.Status{Copies: w.copies}, nil }

func TestEvictedNodeIsNotBehind(t *testing.T) {
	db := withCopies{copies: []clusdb.CopyStatus{{Name: "DOWN"}, {Leaving: true}, {Name: "WITNESS", Witness: true}}}
	if got := Behind(db); !slices.Equal(got, []string{"DOWN"}) {
		t.Errorf("got %q", got)
	}
}
