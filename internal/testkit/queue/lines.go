package main

import "bytes"

// lineWriter calls handle for each line that is written to it, without the line feed.
type lineWriter struct {
	handle  func(line []byte)
	partial []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.partial = append(w.partial, p...)
	for {
		line, rest, complete := bytes.Cut(w.partial, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		w.handle(line)
		w.partial = rest
	}
}

// flush handles a last line that has no line feed.
func (w *lineWriter) flush() {
	if len(w.partial) > 0 {
		w.handle(w.partial)
		w.partial = nil
	}
}
