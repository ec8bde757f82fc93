// Package backup stores a node's archives, makes them on a schedule, and describes the node's files
// to backup tools.
package backup

import (
	"encoding/xml"
	"path/filepath"
	"strings"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
)

// Writer tells a backup tool what to copy and how it is restored. It corresponds to the writer
// metadata document of Windows' Volume Shadow Copy Service (VSS).
type Writer struct {
	Name                 string      `json:"name"`
	ID                   string      `json:"id"`
	RestoreMethod        string      `json:"restore_method"`
	Service              string      `json:"service"`
	AuthoritativeRestore bool        `json:"authoritative_restore"`
	Components           []Component `json:"components"`
	// Excludes are shell patterns. One that matches a directory excludes everything below it.
	Excludes []string `json:"excludes"`

	dir string
}

// Component is a file that a backup tool copies.
type Component struct {
	Name    string `json:"name"`
	Caption string `json:"caption"`
	Path    string `json:"path"`
}

// excluded matches the files in a node's directory that must never be put back: the replica, its
// earlier versions, the unencrypted key, and the state of running processes.
var excluded = [...]string{"db", "db.*", "control.sock", "service.sock", "clusd.pid", "succession.json", "run"}

// Describe returns the writer of a node. Its name and ID are those of Windows' cluster writer.
func Describe(c *config.Config) *Writer {
	w := &Writer{
		Name: "Cluster Database", ID: "41e12264-35d8-479b-8e5c-9b23d1dad37e",
		RestoreMethod: "STOP_RESTORE_START", Service: "clusd", AuthoritativeRestore: true, dir: c.Dir,
		Components: []Component{
			{"Cluster Database", "The archive that clusd backup prepare writes", c.PreparedFile()},
			{"Node Configuration", "The configuration of this node", c.File},
			{"Node Accounts", "The accounts that exist only on this node", c.UsersFile()},
		},
	}
	literal := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(c.Dir)
	for _, pattern := range excluded {
		w.Excludes = append(w.Excludes, filepath.Join(literal, pattern))
	}
	return w
}

// Includes returns the paths of all components.
func (w *Writer) Includes() (paths []string) {
	for _, c := range w.Components {
		paths = append(paths, c.Path)
	}
	return paths
}

// The elements of the XML form.
type (
	xmlWriter struct {
		XMLName        xml.Name `xml:"WRITER_METADATA"`
		BackupSchema   uint32   `xml:"backupSchema,attr"`
		Identification struct {
			ID         string `xml:"writerId,attr"`
			Name       string `xml:"friendlyName,attr"`
			Usage      string `xml:"usage,attr"`
			DataSource string `xml:"dataSource,attr"`
		} `xml:"IDENTIFICATION"`
		Restore struct {
			Method  string `xml:"method,attr"`
			Service string `xml:"service,attr"`
		} `xml:"RESTORE_METHOD"`
		Groups   []xmlGroup `xml:"BACKUP_LOCATIONS>FILE_GROUP"`
		Excludes []xmlFiles `xml:"BACKUP_LOCATIONS>EXCLUDE_FILES"`
	}
	xmlGroup struct {
		Name    string   `xml:"componentName,attr"`
		Caption string   `xml:"caption,attr"`
		Files   xmlFiles `xml:"FILE_LIST"`
	}
	xmlFiles struct {
		Path      string `xml:"path,attr"`
		Filespec  string `xml:"filespec,attr"`
		Recursive string `xml:"recursive,attr,omitempty"`
	}
)

// schemaAuthoritativeRestore is VSS_BS_AUTHORITATIVE_RESTORE of VSS_BACKUP_SCHEMA.
const schemaAuthoritativeRestore = 0x4000

// XML returns the writer in the terms of VSS.
func (w *Writer) XML() ([]byte, error) {
	d := xmlWriter{BackupSchema: schemaAuthoritativeRestore}
	d.Identification.ID, d.Identification.Name = w.ID, w.Name
	d.Identification.Usage, d.Identification.DataSource = "SYSTEM_SERVICE", "OTHER"
	d.Restore.Method, d.Restore.Service = w.RestoreMethod, w.Service
	for _, c := range w.Components {
		files := xmlFiles{Path: filepath.Dir(c.Path), Filespec: filepath.Base(c.Path)}
		d.Groups = append(d.Groups, xmlGroup{c.Name, c.Caption, files})
	}
	for _, pattern := range excluded {
		d.Excludes = append(d.Excludes, xmlFiles{w.dir, pattern, "yes"})
	}
	text, err := xml.MarshalIndent(d, "", "  ")
	return []byte(xml.Header + string(text) + "\n"), err
}

// Info returns what every archive of a node says about the program.
func Info(c *config.Config) (clusdb.BackupInfo, error) {
	writer, err := Describe(c).XML()
	return clusdb.BackupInfo{Program: buildinfo.Version, Writer: writer}, err
}
