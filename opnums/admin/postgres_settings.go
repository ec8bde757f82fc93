package admin

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/internal/cluster/claimindex"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file checks and changes the settings that all instances of a database share.

// minTLSSecret is the least length of the secret from which the key of an authority derives.
const minTLSSecret = 20

// sharedProperties must be equal on all instances. They need at least registry.DatabaseVersion.
var sharedProperties = slices.Concat(repositoryProperties(postgres.ForBackup), repositoryProperties(postgres.ForRestore), []string{
	postgres.PropAccessRules, postgres.PropTLS, postgres.PropTLSNames, postgres.PropTLSSecret,
	postgres.PropDatabase, postgres.PropOwner, postgres.PropOwnerPassword,
	postgres.PropBackupSchedule, postgres.PropBackupFullSchedule, postgres.PropBackupKeep, postgres.PropBackupKeepTime,
	postgres.PropRestoreTime,
}, routineProperties)

// routineProperties are the shared properties that need registry.RoutineVersion.
var routineProperties = []string{
	postgres.PropArchiveBacklogLimit, postgres.PropBackupVerifySchedule,
	postgres.ForBackup + postgres.FieldPassphrase, postgres.ForRestore + postgres.FieldPassphrase,
}

func repositoryProperties(use string) []string {
	return slices.Sorted(maps.Keys(repositoryTexts(use, postgres.Repository{})))
}

// checkNewerProperties refuses a property that an older node would ignore, and a shared property
// for one instance. Clients may send back the values that they have read.
func (x *controlOp) checkNewerProperties(p *property.Object, list []property.Assignment, ofClone bool) (err error) {
	var now []proplist.Property
	if !ofClone {
		if now, err = p.All(property.Private); err != nil {
			return err
		}
	}
	for _, a := range list {
		text, shared := claimindex.Text(a.Type, a.Data), contains(sharedProperties, a.Name)
		same := !a.Secret && slices.ContainsFunc(now, func(old proplist.Property) bool {
			return registry.SameName(old.Name, a.Name) && claimindex.Text(a.Type, old.Values[0].Data) == text
		})
		switch {
		case same, !shared && !registry.SameName(a.Name, postgres.PropWALDirectory):
		case shared && !ofClone:
			return refusef(win32.ErrInvalidParameter, "%s belongs to the whole database: set it on the clone", a.Name)
		case isUnset(a.Name, text):
		case !x.db.AllKnow(registry.DatabaseVersion), contains(routineProperties, a.Name) && !x.db.AllKnow(registry.RoutineVersion):
			return refusef(win32.ErrClusterUpgradeIncompatible,
				"a node with an earlier release of clusd would ignore the property %s: upgrade all nodes first", a.Name)
		}
	}
	return nil
}

// isUnset reports whether a value asks nothing of a node.
func isUnset(name, text string) bool {
	return text == "" || text == "0" && registry.SameName(name, postgres.PropArchiveBacklogLimit)
}

// checkTLSSecret refuses a secret that is missing or weak.
func (e *databaseEdit) checkTLSSecret() error {
	switch a := assignmentOf(e.properties[property.Private], postgres.PropTLSSecret); {
	case a == nil:
	case a.Data == nil && e.values.text(postgres.PropTLS) != "":
		return refusef(win32.ErrInvalidParameter, "TLS needs %s: set another value, or clear the property %s first", a.Name, postgres.PropTLS)
	case a.Data != nil && len(registry.DecodeSZ(a.Data)) < minTLSSecret:
		return refusef(win32.ErrInvalidParameter, "%s needs at least %d random characters, because a key derives from it", a.Name, minTLSSecret)
	}
	return nil
}

// refuseOldInstances refuses a shared property while an instance would ignore it. A reload upgrades
// a node, but leaves its running instances in the resource host of the earlier release.
func (s *Session) refuseOldInstances(clone, name string) error {
	b, err := s.storedScope(clone)
	if err != nil {
		return err
	}
	ctx, cancel := s.limitedContext(surveyTimeout)
	defer cancel()
	for _, h := range b.hosts {
		if h.mayBeOld && b.callOne(ctx, h, postgres.BackupCall{}).Fault == faultTooOld(postgres.Type) {
			return refusef(win32.ErrClusterUpgradeIncompatible, "the instance on %s still runs an earlier release of clusd, and would ignore %s: "+
				"finish the upgrade, and run clusctl postgres restart %s twice", h.Name, name, reason.ShellQuote(clone))
		}
	}
	return nil
}

// checkInstances applies refuseOldInstances to a change of a clone.
func (e *databaseEdit) checkInstances() error {
	for _, a := range e.properties[property.Private] {
		if e.Verb == clones.Update && contains(sharedProperties, a.Name) && !isUnset(a.Name, claimindex.Text(a.Type, a.Data)) {
			return e.refuseOldInstances(e.Change.Name, a.Name)
		}
	}
	return nil
}

// ChangeSettings changes single settings and access rules of a database in one transaction, so that
// concurrent changes of other entries are kept. It does not wait until the servers have tried them,
// except in a dry run.
func (s *Session) ChangeSettings(change postgres.SettingsChange) error {
	s.ask("%s", describeSettings(&change))
	if err := s.requireAll(); err != nil {
		return err
	}
	for _, text := range change.Set {
		name, _, _ := strings.Cut(text, "=")
		if p, isProperty := s.privateOf(postgres.Type).Find(strings.TrimSpace(name)); isProperty {
			return refusef(win32.ErrInvalidParameter, "%s is a property of the clone: change it with clusctl clone set, or clone secret set", p.Name)
		}
	}
	if len(change.AddRules) > 0 {
		if err := s.refuseOldInstances(change.Name, postgres.PropAccessRules); err != nil {
			return err
		}
	}
	failed := s.Update(func(tx *registry.Tx) error {
		c, values, err := s.openDatabase(tx, change.Name)
		if err != nil {
			return err
		}
		e := &cloneEdit{Session: s, Change: &clones.Change{Verb: clones.Update, Name: c.Name}}
		if e.Change.Properties, err = editedLists(values, &change, len(c.Instances)); err != nil {
			return err
		}
		if err = e.validate(tx); err != nil {
			return err
		}
		return e.apply(tx)
	})
	if failed != nil || !s.InDryRun() {
		return failed
	}
	return s.trySettings(change.Name)
}

// changeSettings implements control.ChangeSettings.
func changeSettings(s *Session, change postgres.SettingsChange) (int, error) {
	return 1, s.ChangeSettings(change)
}

// describeSettings leaves out the values, which may hold passwords.
func describeSettings(change *postgres.SettingsChange) string {
	var details []string
	for _, text := range slices.Concat(change.Set, change.Reset) {
		name, _, _ := strings.Cut(text, "=")
		details = append(details, name)
	}
	if len(change.AddRules)+len(change.RemoveRules) > 0 {
		details = append(details, "access rules")
	}
	return withDetails("change the settings of database "+change.Name, details)
}

// editedLists returns the properties that a change touches.
func editedLists(values databaseValues, change *postgres.SettingsChange, instances int) (list []bulk.Property, err error) {
	settings, rules := len(change.Set)+len(change.Reset), len(change.AddRules)+len(change.RemoveRules)
	if n := settings + rules; n == 0 || n > postgres.MaxListed {
		return nil, refusef(win32.ErrInvalidParameter, "name 1 to %d settings or access rules", postgres.MaxListed)
	}
	var items []string
	if settings > 0 {
		items, err = editedParameters(values.list(postgres.PropParameters), change, instances)
		list = append(list, listProperty(postgres.PropParameters, items))
	}
	if rules > 0 && err == nil {
		items, err = editedRules(values.list(postgres.PropAccessRules), change)
		list = append(list, listProperty(postgres.PropAccessRules, items))
	}
	return list, err
}

// editedParameters also refuses a setting that the servers would ignore. The property accepts those,
// as it did in earlier releases.
func editedParameters(list []string, change *postgres.SettingsChange, instances int) (_ []string, err error) {
	for _, name := range change.Reset {
		var found bool
		if list, found = postgres.RemoveParameter(list, name); !found {
			return nil, refusef(win32.ErrFileNotFound, "database %q does not set %q", change.Name, name)
		}
	}
	for _, text := range change.Set {
		setting, _ := postgres.ParseParameter(text) // SetParameter returns the error
		list, err = postgres.SetParameter(list, text)
		if err = cmp.Or(err, postgres.CheckEffect(setting, instances)); err != nil {
			return nil, refusef(win32.ErrInvalidParameter, "%v", err)
		}
	}
	return list, nil
}

// editedRules compares rules without their spacing and comments. A rule that exists keeps its place,
// unless it is to be the first.
func editedRules(list []string, change *postgres.SettingsChange) ([]string, error) {
	for _, text := range slices.Concat(change.RemoveRules, change.AddRules) {
		if _, err := postgres.ParseAccessRule(text); err != nil {
			return nil, refusef(win32.ErrInvalidParameter, "%v", err)
		}
	}
	for _, text := range change.RemoveRules {
		if !slices.ContainsFunc(list, isRule(text)) {
			return nil, refusef(win32.ErrFileNotFound, "database %q has no access rule %q", change.Name, text)
		}
		list = slices.DeleteFunc(list, isRule(text))
	}
	var first []string
	for _, text := range change.AddRules {
		if change.First {
			first, list = append(first, text), slices.DeleteFunc(list, isRule(text))
		} else if !slices.ContainsFunc(list, isRule(text)) {
			list = append(list, text)
		}
	}
	return append(first, list...), nil
}

func isRule(text string) func(string) bool {
	want, _ := postgres.ParseAccessRule(text) // the caller has checked it
	return func(other string) bool {
		rule, err := postgres.ParseAccessRule(other)
		return err == nil && rule == want
	}
}

// ObserveSettings judges whether the servers of a database have accepted its settings.
func (s *Session) ObserveSettings(name string) (Progress, error) {
	db, err := s.FindClone(name)
	if err != nil {
		return Progress{}, err
	}
	return cloneProgress(db, progress.Settings(db)), nil
}
