package logging

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// linesPerQueue is how many test lines fit into maxQueuedBytes.
const linesPerQueue = 1024

func queuedLineOf(n int) string {
	return fmt.Sprintf("%04d %s\n", n, strings.Repeat("x", maxQueuedBytes/linesPerQueue-len("0000 \n")))
}

// A line has been written when Write returns, unless the reader stalls. A stall costs two timeouts,
// and dropped lines are counted.
func TestLogQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, file := io.Pipe() // has no buffer
		q := &Queue{file: file}
		q.setDropLogger(zerolog.New(file))
		write := func(first, last int, want time.Duration) {
			t.Helper()
			began := time.Now()
			for n := first; n <= last; n++ {
				_, _ = io.WriteString(q, queuedLineOf(n))
			}
			if took := time.Since(began); took != want {
				t.Errorf("lines %d to %d took %s, want %s", first, last, took, want)
			}
		}
		in := bufio.NewReaderSize(out, 16)
		read := func(want string) {
			t.Helper()
			if line, err := in.ReadString('\n'); err != nil || !strings.HasPrefix(line, want) {
				t.Fatalf("read %.80q, %v, want %.40q", line, err, want)
			}
		}
		write(0, 0, writeTimeout)
		write(1, linesPerQueue-1, 0)
		write(linesPerQueue, linesPerQueue, writeTimeout)
		write(linesPerQueue+1, linesPerQueue+300, 0)
		if q.Check() == nil {
			t.Error("Check misses the dropped lines")
		}
		began := time.Now()
		if q.Flush(ExitFlushTimeout); time.Since(began) != ExitFlushTimeout {
			t.Errorf("the end took %s", time.Since(began))
		}

		for n := range linesPerQueue + 1 {
			if n == linesPerQueue/2+8 { // there is room again
				synctest.Wait()
				write(linesPerQueue+301, linesPerQueue+301, 0)
			}
			read(queuedLineOf(n))
		}
		read(`{"level":"warn","lines":300,`)
		read(queuedLineOf(linesPerQueue + 301))

		synctest.Wait() // the reader has caught up, and is waited for again
		if err := q.Check(); err != nil {
			t.Error(err)
		}
		written := make(chan struct{})
		go func() {
			write(1, 1, 0)
			close(written)
		}()
		synctest.Wait()
		select {
		case <-written:
			t.Error("Write returns before the line is written")
		default:
		}
		read(queuedLineOf(1))
		<-written
	})
}

// A reader that stalls briefly receives every line.
func TestLogQueueLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, file := io.Pipe()
		q := &Queue{file: file}
		const lines = 5 * linesPerQueue
		go func() {
			for n := range lines {
				_, _ = io.WriteString(q, queuedLineOf(n))
			}
			_ = file.Close()
		}()
		<-time.After(writeTimeout * 3 / 2)
		in := bufio.NewReader(out)
		for n := range lines {
			if line, err := in.ReadString('\n'); line != queuedLineOf(n) {
				t.Fatalf("line %d: %.80q, %v", n, line, err)
			}
		}
	})
}

// flush is safe while the last line is being written.
func TestLogQueueEnd(t *testing.T) {
	q := &Queue{file: io.Discard}
	for range 20_000 {
		if _, err := io.WriteString(q, "x\n"); err != nil {
			t.Fatal(err)
		}
		q.Flush(ExitFlushTimeout)
	}
}

// BenchmarkLog measures the cost of writing a line while the reader keeps up.
func BenchmarkLog(b *testing.B) {
	read, write, err := os.Pipe()
	if err != nil {
		b.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	go io.Copy(io.Discard, read)
	line := []byte(strings.Repeat("x", 199) + "\n")
	for name, out := range map[string]io.Writer{"file": write, "queue": &Queue{file: write}} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = out.Write(line)
			}
		})
	}
}
