package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"clusd/conformance/vm"
)

const (
	servicePort = "7000"

	// requestTimeout ends a client's wait for a server that has lost its power or its address.
	requestTimeout = 5 * time.Second
)

// answer is a service that sends the host name to each client. It also appends records to a file,
// whose reports show when it runs.
func answer(path string) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", ":"+servicePort)
	if err != nil {
		return err
	}
	go func() { log.Fatal(write(path)) }()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		_, _ = io.WriteString(conn, host) // the client reports a missing answer
		conn.Close()
	}
}

// ask is the client of answer. Each record is the name of the host that has answered.
func ask(address string) error {
	return repeat(address, func() (string, error) {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(address, servicePort), requestTimeout)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		if err = conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
			return "", err
		}
		host, err := io.ReadAll(conn)
		if err == nil && len(host) == 0 {
			err = io.ErrUnexpectedEOF
		}
		return string(host), err
	})
}

// insert commits numbered rows to the table ledger of a PostgreSQL server, and tries each row once.
// It keeps its connection until an error occurs. The password comes from PGPASSWORD.
func insert(address string) error {
	var conn *pgx.Conn
	n := 0
	return repeat(address, func() (record string, err error) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		if conn == nil {
			if conn, err = pgx.Connect(ctx, "user=postgres sslmode=disable host="+address); err != nil {
				return "", err
			}
		}
		n++
		record = strconv.Itoa(n)
		if _, err = conn.Exec(ctx, "INSERT INTO ledger VALUES ($1)", n); err != nil {
			err = errors.Join(err, conn.Close(ctx))
			conn = nil
		}
		return record, err
	})
}

// repeat makes requests until the process is killed, and reports each as a write to the address.
func repeat(address string, request func() (record string, err error)) error {
	agent, err := net.Dial("unixgram", reportSocket)
	if err != nil {
		return err
	}
	for ; ; time.Sleep(writeInterval) {
		record, failed := request()
		if err = json.NewEncoder(agent).Encode(vm.Write{File: address, Record: record, Error: text(failed)}); err != nil {
			return err
		}
	}
}
