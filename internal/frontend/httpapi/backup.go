package httpapi

import (
	"mime"
	"net/http"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

func (s *Server) backupRoutes() []route {
	return append(s.manifestRoutes(),
		reads("GET /backup", "getBackupStatus", getBackupStatus).within(s.questions),
		route{pattern: "POST /backup", name: "createBackup", need: admin.LevelBackup, handle: createBackup, slots: s.backups},
		route{pattern: "POST /backup/diff", name: "diffBackup", need: admin.LevelAll, handle: diffBackup, body: true, unaudited: true},
		changes("POST /backup/restore", "restoreObjects", restoreObjects).planning(),
		route{pattern: "GET /backup/recipients", name: "listBackupRecipients", need: admin.LevelAll, handle: listRecipients, unaudited: true}.
			tagged(recipientsTag),
		changes("POST /backup/recipients", "addBackupRecipient", addRecipient).withBody().tagged(recipientsTag),
		changes("DELETE /backup/recipients/{recipient}", "removeBackupRecipient", removeRecipient).tagged(recipientsTag),
	)
}

func createBackup(c *call) (any, error) {
	b, err := c.Backup()
	if err != nil {
		return nil, err
	}
	h := c.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(len(b.Data)))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": b.Manifest.FileName()}))
	c.answered = true
	write(c.w, http.StatusOK, b.Data)
	return nil, nil
}

// backupStatus is the schema BackupStatus.
type backupStatus struct {
	Last time.Time `json:"last,omitzero"`
	Age  *float64  `json:"ageSeconds,omitempty"`
}

// getBackupStatus reports the later of this node's last scheduled backup and the last one that a
// client requested from any node.
func getBackupStatus(c *call) (any, error) {
	const historyLen = 8192 // all of it
	var status backupStatus
	if c.s.cfg.LastBackup != nil {
		status.Last = c.s.cfg.LastBackup()
	}
	events, err := c.s.cfg.DB.History(c.ctx, registry.HistoryFilter{Asked: true, Since: status.Last}, historyLen)
	for i := range events {
		if e := &events[i]; e.Who.Call == "Backup" && e.Time.After(status.Last) {
			status.Last = e.Time
		}
	}
	if !status.Last.IsZero() {
		status.Age = new(max(0, c.s.cfg.DB.Now().Sub(status.Last).Seconds()))
	}
	return status, err
}

// backupRecipients is the schema BackupRecipients.
type backupRecipients struct {
	Recipients     []string `json:"recipients"`
	KeyFingerprint string   `json:"keyFingerprint"`
}

func recipientsTag(_ *call, tx *registry.Tx) (string, error) {
	recipients, err := clusdb.BackupRecipients(tx)
	if err != nil {
		return "", err
	}
	return state.ValueTag(recipients)
}

func listRecipients(c *call) (any, error) {
	r, err := c.Recovery()
	return backupRecipients{append([]string{}, r.Recipients...), r.KeyFingerprint}, err
}

func addRecipient(c *call) (any, error) {
	var in struct{ Recipient string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return nil, c.AddRecipient(in.Recipient)
}

func removeRecipient(c *call) (any, error) { return nil, c.RemoveRecipient(c.r.PathValue("recipient")) }
