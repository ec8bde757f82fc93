package postgres

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ReadProperties is a BackupAction that only the type answers, with a PropertiesAnswer.
const ReadProperties BackupAction = "read-properties"

// PropertiesAnswer has the newest properties in a repository.
type PropertiesAnswer struct {
	Fault string `json:"fault,omitempty"`
	Saved string `json:"saved,omitempty"` // see DecodeProperties; "" if the repository has none
}

// MaxSavedProperties limits the encoded properties, in bytes. pgBackRest reads no line of its
// configuration that has more than 64 KiB.
const MaxSavedProperties = 60 << 10

// SavedProperties are the properties that a clone keeps in its repository, so that a restore on
// another cluster can bring them back. They hold no secret, and no path or account of a node.
type SavedProperties struct {
	Allow       []string `json:"allow,omitempty"`
	AccessRules []string `json:"accessRules,omitempty"`
	Parameters  []string `json:"parameters,omitempty"`
	Durability  string   `json:"durability,omitempty"`
	TLS         string   `json:"tls,omitempty"`
	TLSNames    []string `json:"tlsNames,omitempty"`

	BackupSchedule       string `json:"backupSchedule,omitempty"`
	BackupFullSchedule   string `json:"backupFullSchedule,omitempty"`
	BackupVerifySchedule string `json:"backupVerifySchedule,omitempty"`
	BackupKeep           uint32 `json:"backupKeep,omitempty"`
	BackupKeepTime       string `json:"backupKeepTime,omitempty"`

	Omitted []string `json:"omitted,omitempty"` // the names of the parameters that are left out
	Secrets []string `json:"secrets,omitempty"` // the names of the secrets that the clone has
}

// AddParameter adds a setting, or only its name if it is a command or very long. A command may hold
// a password.
func (p *SavedProperties) AddParameter(s Setting) {
	const maxValue = 1 << 10 // bytes
	switch {
	case strings.HasSuffix(s.Name, "_command") || len(s.Value) > maxValue:
		p.Omitted = append(p.Omitted, s.Name)
	case s.Value != strings.TrimSpace(s.Value) || strings.HasPrefix(s.Value, "'"):
		p.Parameters = append(p.Parameters, s.Name+"='"+strings.ReplaceAll(s.Value, "'", "''")+"'")
	default:
		p.Parameters = append(p.Parameters, s.Name+"="+s.Value)
	}
}

// Encode returns the properties as one word.
func (p *SavedProperties) Encode() string {
	text, _ := json.Marshal(p) //nolint:errchkjson // all fields can be encoded
	return base64.RawURLEncoding.EncodeToString(text)
}

// DecodeProperties undoes Encode. It checks the sizes and the names, but not the values.
func DecodeProperties(encoded string) (SavedProperties, error) {
	var p SavedProperties
	if len(encoded) > MaxSavedProperties {
		return p, fmt.Errorf("they are larger than %d KiB", MaxSavedProperties>>10)
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(text, &p) != nil {
		return SavedProperties{}, errors.New("they are damaged")
	}
	for _, list := range [][]string{p.Allow, p.AccessRules, p.Parameters, p.TLSNames, p.Omitted, p.Secrets} {
		if len(list) > MaxListed || slices.ContainsFunc(list, func(entry string) bool { return entry == "" || strings.ContainsRune(entry, 0) }) {
			return SavedProperties{}, errors.New("one of their lists is invalid")
		}
	}
	for _, name := range slices.Concat(p.Omitted, p.Secrets) {
		if !settingName.MatchString(strings.ToLower(name)) {
			return SavedProperties{}, errors.New("one of their names is invalid")
		}
	}
	return p, nil
}

// Text returns what ParseSchedule turns into the schedule.
func (s Schedule) Text() string {
	switch {
	case s.at.IsZero() && s.Every%day == 0 && s.Every != day:
		return fmt.Sprintf("%dd", s.Every/day)
	case s.at.IsZero() && s.Every%time.Hour == 0:
		return fmt.Sprintf("%dh", s.Every/time.Hour)
	case s.at.IsZero():
		return s.Every.String()
	case s.Every == day:
		return s.at.Format("15:04")
	}
	return s.at.Format("Mon 15:04")
}
