package postgres

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"clusd/internal/api/bulk"
)

// SurveyRequest is the input of control.SurveyPostgreSQL. It has the properties that say what an
// instance needs of its node. The server has filled in their defaults.
type SurveyRequest struct {
	Clone string `json:"clone"`
	Node  string `json:"node"` // the name of the node that is asked

	Port          uint32 `json:"port,omitempty"`
	DataDirectory string `json:"dataDirectory,omitempty"`
	BinDirectory  string `json:"binDirectory,omitempty"`
	User          string `json:"user,omitempty"`
	Adopt         string `json:"adopt,omitempty"`

	Address netip.Addr `json:"address,omitzero"` // of the database, if it gets one
}

// CreateRequest is the input of control.CreatePostgreSQL. Only Name and Address are required.
type CreateRequest struct {
	Name       string   `json:"name"`
	Address    string   `json:"address"`         // ADDRESS/PREFIX
	Allow      []string `json:"allow,omitempty"` // by default the network of Address, or with Adopt those of an earlier clone
	Adopt      string   `json:"adopt,omitempty"` // NODE:DIRECTORY
	Nodes      []string `json:"nodes,omitempty"` // by default all
	Port       uint32   `json:"port,omitempty"`
	Durability string   `json:"durability,omitempty"`
	// Password is that of Superuser. Without one, a new database gets a random password, and an
	// adopted one keeps its own.
	Password   string          `json:"password,omitempty"`
	Properties []bulk.Property `json:"properties,omitempty"` // further properties of the clone
	DryRun     bool            `json:"dryRun,omitempty"`
}

// CreateResult is the output of control.CreatePostgreSQL.
type CreateResult struct {
	Name    string `json:"name"`
	Address string `json:"address"` // without the prefix
	Port    uint32 `json:"port"`
	// Password is set if it was generated. No client can read it later.
	Password string `json:"password,omitempty"`
	Command  string `json:"command"` // connects to the database; a shell can run it
	// Unconfirmed names the node of an adopted directory that has belonged to a clone before.
	// Another node may have newer data, so the database waits until an administrator names its
	// primary.
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

// AddressName returns the name of the resource that holds the address of a database.
func AddressName(clone string) string { return clone + "-address" }

var plainWord = regexp.MustCompile(`^[\w.:-]+$`)

// SetPassword sets Password, which may be "", and derives Command.
func (r *CreateResult) SetPassword(password string) {
	r.Password, r.Command = password, "psql -h "+r.Address
	if r.Port != DefaultPort {
		r.Command += fmt.Sprint(" -p ", r.Port)
	}
	r.Command += " -U " + Superuser
	if password == "" {
		return
	}
	if !plainWord.MatchString(password) {
		password = "'" + strings.ReplaceAll(password, "'", `'\''`) + "'"
	}
	r.Command = "PGPASSWORD=" + password + " " + r.Command
}
