package main

import (
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"time"
)

const (
	// leadIn is not timed. clusd stamps a disk once a second while it is written, so the stamps of the
	// previous turn end in this time, and those of this turn begin.
	leadIn = 1250 * time.Millisecond
	// turnLength is a multiple of the interval of the stamps.
	turnLength = 2 * time.Second
	// trickleInterval is short enough to keep the stamps going.
	trickleInterval = 400 * time.Millisecond

	timedBlockSize = 4096
	timedBlocks    = 256
)

// timedFile is an existing file of timedBlocks blocks. Its methods end the process on an error.
type timedFile struct {
	file   *os.File
	block  []byte
	writes int64
}

func openTimed(path string) *timedFile {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
	if err != nil {
		log.Fatal(err)
	}
	return &timedFile{file: file, block: slices.Repeat([]byte{1}, timedBlockSize)}
}

// write overwrites the next block, and returns the time that this took.
func (f *timedFile) write() time.Duration {
	begun := time.Now()
	if _, err := f.file.WriteAt(f.block, f.writes%timedBlocks*timedBlockSize); err != nil {
		log.Fatal(err)
	}
	f.writes++
	return time.Since(begun)
}

// timeTurn writes to a file without a pause, and returns the mean time of a write. One write in each
// trickleInterval goes to the other file instead, so the trickle adds no load of its own.
func timeTurn(file, other *timedFile) time.Duration {
	var trickled time.Time
	writeFor := func(length time.Duration) time.Duration {
		begun := time.Now()
		var writes time.Duration
		for ; time.Since(begun) < length; writes++ {
			if time.Since(trickled) < trickleInterval {
				file.write()
				continue
			}
			trickled = time.Now()
			other.write()
		}
		return time.Since(begun) / writes
	}
	writeFor(leadIn)
	return writeFor(turnLength)
}

// timePairs writes to two files in pairs of random order, and returns the mean time for each file.
func timePairs(file, other *timedFile) (fileTime, otherTime time.Duration) {
	var pairs time.Duration
	for begun := time.Now(); time.Since(begun) < turnLength; pairs++ {
		if rand.IntN(2) == 0 {
			fileTime += file.write()
			otherTime += other.write()
		} else {
			otherTime += other.write()
			fileTime += file.write()
		}
	}
	return fileTime / pairs, otherTime / pairs
}
