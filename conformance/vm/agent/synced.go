package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/vm"
)

// fill writes numbered records to an existing file until the process is killed, and opens the file
// again after an error. No write can repair the loss of another: each record has its own place and
// is tried once, and without a page cache the kernel sends none of its neighbours with it.
func fill(path string) error {
	agent, err := net.Dial("unixgram", reportSocket)
	if err != nil {
		return err
	}
	const reopenInterval = 2 * time.Second // each attempt starts a process on the server
	for n := int64(0); ; time.Sleep(reopenInterval) {
		f, failed := os.OpenFile(path, os.O_WRONLY|os.O_SYNC|unix.O_DIRECT, 0)
		if failed != nil {
			log.Print(failed)
			continue
		}
		for ; failed == nil; n++ {
			record := fmt.Sprintf("%07d", n)
			_, failed = f.WriteAt([]byte(record+"\n"), n*int64(len(record)+1))
			if err = json.NewEncoder(agent).Encode(vm.Write{File: path, Record: record, Error: text(failed)}); err != nil {
				return errors.Join(err, f.Close())
			}
			time.Sleep(writeInterval)
		}
		log.Print(errors.Join(failed, f.Close()))
	}
}
