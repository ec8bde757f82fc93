package host

import (
	"fmt"
	"strings"
	"testing"
)

// While clusd stores nothing, the queue keeps the newest lines and counts the others.
func TestOutputQueueIsBounded(t *testing.T) {
	const total = 10000
	var q outputQueue
	for i := range total {
		q.add("r", "program", fmt.Sprintf("%01000d", i))
	}
	if q.size > maxQueued {
		t.Errorf("%d bytes are queued", q.size)
	}
	var texts []string
	for batch := q.read(t.Context(), false); len(batch) > 0; batch = q.read(t.Context(), false) {
		if again := q.read(t.Context(), false); again[0] != batch[0] {
			t.Fatal("lines were removed before they were acknowledged")
		}
		for _, l := range batch {
			texts = append(texts, strings.TrimLeft(string(l.GetText()), "0"))
		}
		q.discard(batch[len(batch)-1].GetNumber())
	}
	kept := len(texts) - 1
	if texts[0] != fmt.Sprint(total-kept) || texts[kept-1] != fmt.Sprint(total-1) || !strings.HasPrefix(texts[kept], fmt.Sprintf("lost %d ", total-kept)) {
		t.Errorf("%d lines from %q to %q", kept, texts[0], texts[kept-1:])
	}
}
