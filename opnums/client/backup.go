package client

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"clusd/internal/api/control"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// Backup has the connected node make an archive of the cluster database, and copies it to w. It
// requires the backup privilege or full access. Only clusd makes archives. Package
// clusd/clusdb/archive verifies and stores them.
//
// progress may be nil. It is called when the archive is made, and after each part. Inside Do, start
// with an empty w each time, because another node makes another archive.
func (c *Client) Backup(w io.Writer, progress func(done, total int64)) error {
	const idSize, maxChunk, maxSize = 16, 1 << 20, 1 << 30
	begun, err := c.backupControl(control.BeginBackup, nil)
	if err != nil {
		return explainBackup(err)
	}
	if len(begun) != idSize+8 || binary.LittleEndian.Uint64(begun[idSize:]) > maxSize {
		return errors.New("the server's description of the backup is invalid")
	}
	id, total := begun[:idSize:idSize], int64(binary.LittleEndian.Uint64(begun[idSize:]))
	defer func() {
		if !Lost(err) {
			_, _ = c.backupControl(control.EndBackup, id) // otherwise the server releases the archive after a minute
		}
	}()
	for done := int64(0); ; {
		if progress != nil {
			progress(done, total)
		}
		if done == total {
			return nil
		}
		var chunk []byte
		if chunk, err = c.Cluster().ControlSized(control.ReadBackup, binary.LittleEndian.AppendUint64(id, uint64(done)), maxChunk); err != nil {
			return explainBackup(err)
		}
		if done += int64(len(chunk)); len(chunk) == 0 || done > total {
			return fmt.Errorf("the server announced a backup of %d bytes, but sent %d", total, done)
		}
		if _, writeErr := w.Write(chunk); writeErr != nil {
			return writeErr
		}
	}
}

// explainBackup words the codes that have a special meaning for a backup.
func explainBackup(err error) error {
	s, _ := statusOf(err)
	for code, text := range map[win32.Status]string{ //nolint:exhaustive // other codes keep their usual text
		win32.ErrAccessDenied:      "a backup requires full access, or membership of Backup Operators",
		win32.ErrBusy:              "too many backups are being fetched from this node; try again in a minute",
		win32.ErrInvalidHandle:     "the node has released the backup, because it was not read for a minute",
		win32.ErrNoSystemResources: "the database is too large for a backup",
		win32.ErrGenFailure:        "the node could not make the backup, and its log gives the cause",
	} {
		if unexplained(err, Status(code)) {
			return reworded{s, fmt.Sprintf("%s (%s, %d)", text, s.Name(), uint32(s))}
		}
	}
	return err
}

func (c *Client) backupControl(code uint32, in []byte) ([]byte, error) {
	out, err := c.Cluster().Control(code, in)
	if err == invalidFunction { //nolint:errorlint // as Control returns it
		return nil, fmt.Errorf("this server makes no backups; it is an older clusd, or not clusd: %w", err)
	}
	return out, err
}

// Recovery describes who can decrypt the cluster's key from a backup.
type Recovery = control.Recovery

// Recovery returns the cluster's recovery recipients. It requires full access.
func (c *Client) Recovery() (r Recovery, err error) {
	out, err := c.backupControl(control.ListRecipients, nil)
	if err != nil {
		return r, err
	}
	if err = json.Unmarshal(out, &r); err != nil {
		return r, fmt.Errorf("decode the server's answer: %w", err)
	}
	return r, nil
}

// AddRecipient makes later backups hold the cluster's key, encrypted to an age public key. It
// requires full access. Exists reports that the cluster already has the recipient.
func (c *Client) AddRecipient(recipient string) error {
	_, err := c.backupControl(control.AddRecipient, proplist.AppendText(nil, recipient))
	return err
}

// RemoveRecipient undoes AddRecipient. Gone reports that the cluster has no such recipient.
func (c *Client) RemoveRecipient(recipient string) error {
	_, err := c.backupControl(control.RemoveRecipient, proplist.AppendText(nil, recipient))
	return err
}
