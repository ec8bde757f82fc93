// Package backrest runs pgBackRest on one repository. It lists, verifies and expires the backups,
// and knows which database owns the repository.
package backrest
