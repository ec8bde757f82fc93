// Package removal has the JSON types for the removal of something that one request has created as
// several objects. A removal deletes objects of the cluster, and never data.
package removal

// Kind says what a Request removes. Its value is the noun for messages.
type Kind string

// The kinds.
const (
	Database   Kind = "database"
	FileServer Kind = "file server"
	Disk       Kind = "disk" // a replicated disk, or a Physical Disk resource
)

// Request names what to remove.
type Request struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// Only has the Resources of the plan that the user has seen. Unless it is nil, the removal is
	// refused if it would delete another one.
	Only []string `json:"only"`
}

// Plan says what a removal deletes, and what it leaves.
type Plan struct {
	Name      string   `json:"name"`
	Clone     string   `json:"clone,omitempty"` // it goes with its instances and their groups
	Resources []string `json:"resources"`
	Groups    []string `json:"groups"`
	Notes     []string `json:"notes"` // sentences about the data and the objects that stay

	// Running names the resources that have yet to stop. Nothing is deleted while there are any.
	Running []string `json:"running,omitempty"`
}
