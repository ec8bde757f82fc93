package admin

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file gives a restored database the properties of its original.

// heritage is what a restored database takes from its original, and what it does not.
type heritage struct {
	defaults []bulk.Property
	missing  []string // clauses
}

// gives reports whether the request has a property, or the field that stands for it.
func (d *newDatabase) gives(name string) bool {
	r := d.req
	return r.Has(name) || name == postgres.PropAllow && len(r.Allow) > 0 ||
		name == postgres.PropDurability && r.Durability != "" || name == postgres.PropTLS && r.TLS != ""
}

// heritageOf takes the properties that the request does not give. They may come from a repository,
// so it checks each. nodes is the number of instances.
func (d *newDatabase) heritageOf(p postgres.SavedProperties, nodes int) (heritage, error) {
	var h heritage
	for _, l := range []struct {
		name    string
		entries []string
		check   func(string) error
	}{
		{postgres.PropAllow, p.Allow, checkWith(postgres.ParseAllow)},
		{postgres.PropAccessRules, p.AccessRules, checkWith(postgres.ParseAccessRule)},
	} {
		if d.gives(l.name) {
			continue
		}
		for _, entry := range l.entries { // without one of them, others could get in
			if err := l.check(entry); err != nil {
				return h, errInvalidOriginal(l.name, err)
			}
		}
		h.defaults = append(h.defaults, listProperty(l.name, l.entries))
	}
	if !d.gives(postgres.PropTLS) && p.TLS != "" {
		if _, err := postgres.ParseTLS(p.TLS); err != nil {
			return h, errInvalidOriginal(postgres.PropTLS, err)
		}
		h.defaults = append(h.defaults, textProperty(postgres.PropTLS, p.TLS))
	}
	switch {
	case d.gives(postgres.PropDurability), p.Durability == "", strings.EqualFold(p.Durability, postgres.Available):
	case !strings.EqualFold(p.Durability, postgres.Strict):
		return h, errInvalidOriginal(postgres.PropDurability, fmt.Errorf("%q is unknown", p.Durability))
	case nodes < 2:
		h.missing = append(h.missing, "its durability is not strict, because nothing could commit on a single node")
	default:
		h.defaults = append(h.defaults, textProperty(postgres.PropDurability, postgres.Strict))
	}
	if !d.gives(postgres.PropParameters) {
		h.takeParameters(p, nodes)
	}
	if !d.gives(postgres.PropTLSNames) {
		h.takeTLSNames(p.TLSNames, d.req.Restore == nil || d.req.Restore.From == "")
	}
	h.takeSchedule(p)
	if !d.gives(postgres.PropBackupRepository) {
		h.missing = append(h.missing, "backups are off, because it needs a repository of its own: see clusctl postgres backup set --help")
	}
	return h, nil
}

func checkWith[T any](parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := parse(text)
		return err
	}
}

func errInvalidOriginal(name string, err error) error {
	return refusef(win32.ErrInvalidParameter, "the original's property %s is invalid (%v): give it yourself", name, err)
}

// takeParameters leaves out those of archiving. With them, the new database would write into the
// original's archive.
func (h *heritage) takeParameters(p postgres.SavedProperties, nodes int) {
	var taken []string
	left := slices.Clone(p.Omitted)
	for _, text := range p.Parameters {
		s, invalid := postgres.ParseParameter(text)
		switch {
		case invalid != nil:
			left = append(left, "an invalid one")
		case strings.HasPrefix(s.Name, "archive_") || postgres.CheckEffect(s, nodes) != nil:
			left = append(left, s.Name)
		default:
			taken = append(taken, text)
		}
	}
	h.defaults = append(h.defaults, listProperty(postgres.PropParameters, taken))
	if left != nil {
		h.missing = append(h.missing, "it lacks these parameters of the original: "+strings.Join(left, ", "))
	}
}

// takeTLSNames takes the host names if the database replaces the original. An address stays with the
// original, and so do all names of one that still exists.
func (h *heritage) takeTLSNames(names []string, replaces bool) {
	var taken, left []string
	for _, text := range names {
		name, invalid := postgres.ParseTLSName(text)
		_, noAddress := netip.ParseAddr(name)
		switch {
		case invalid != nil:
		case replaces && noAddress != nil:
			taken = append(taken, name)
		default:
			left = append(left, name)
		}
	}
	if taken != nil {
		h.defaults = append(h.defaults, listProperty(postgres.PropTLSNames, taken))
	}
	if left != nil {
		h.missing = append(h.missing, fmt.Sprintf("its certificates are not valid for %s: add to %s what leads to it",
			strings.Join(left, ", "), postgres.PropTLSNames))
	}
}

// takeSchedule takes what differs from the defaults.
func (h *heritage) takeSchedule(p postgres.SavedProperties) {
	for _, s := range []struct{ name, text, standard string }{
		{postgres.PropBackupSchedule, p.BackupSchedule, postgres.DefaultBackupSchedule},
		{postgres.PropBackupFullSchedule, p.BackupFullSchedule, postgres.DefaultBackupFullSchedule},
		{postgres.PropBackupVerifySchedule, p.BackupVerifySchedule, postgres.DefaultBackupVerifySchedule},
	} {
		schedule, invalid := postgres.ParseSchedule(cmp.Or(s.text, s.standard))
		switch {
		case s.name == postgres.PropBackupVerifySchedule && strings.EqualFold(strings.TrimSpace(s.text), postgres.VerifyOff):
			h.defaults = append(h.defaults, textProperty(s.name, postgres.VerifyOff))
		case invalid != nil:
			h.missing = append(h.missing, "the original's "+s.name+" is invalid")
		case schedule.Text() != s.standard:
			h.defaults = append(h.defaults, textProperty(s.name, schedule.Text()))
		}
	}
	if age, invalid := postgres.ParseKeepTime(p.BackupKeepTime); invalid == nil && age != 0 {
		h.defaults = append(h.defaults, textProperty(postgres.PropBackupKeepTime, p.BackupKeepTime))
	}
	if keep := min(p.BackupKeep, postgres.MaxBackupKeep); keep != 0 && keep != postgres.DefaultBackupKeep {
		h.defaults = append(h.defaults, privateProperty(postgres.PropBackupKeep, proplist.SyntaxDWord, registry.EncodeDWord(keep)))
	}
}

// savedProperties returns the properties of a clone that heritageOf takes.
func (v databaseValues) savedProperties() postgres.SavedProperties {
	return postgres.SavedProperties{
		Allow: v.list(postgres.PropAllow), AccessRules: v.list(postgres.PropAccessRules), Parameters: v.list(postgres.PropParameters),
		Durability: v.text(postgres.PropDurability), TLS: v.text(postgres.PropTLS), TLSNames: v.list(postgres.PropTLSNames),
		BackupSchedule: v.text(postgres.PropBackupSchedule), BackupFullSchedule: v.text(postgres.PropBackupFullSchedule),
		BackupVerifySchedule: v.text(postgres.PropBackupVerifySchedule), BackupKeep: v.number(postgres.PropBackupKeep),
		BackupKeepTime: v.text(postgres.PropBackupKeepTime),
	}
}

// inheritFromRepository reads the properties that the original has kept with its backups. It reports
// whether the database must be planned again with them.
func (d *newDatabase) inheritFromRepository(found []nodeSurvey) (bool, error) {
	unfit := slices.ContainsFunc(found, func(s nodeSurvey) bool { return s.Faults != nil || s.Managed })
	if unfit || d.clone.values.text(postgres.PropRestoreRepository) == "" || d.req.Restore != nil && d.req.Restore.From != "" {
		return false, nil
	}
	b, err := d.clone.plannedScope()
	if err != nil {
		return false, err
	}
	encoded, err := b.readProperties()
	if err != nil {
		return false, err
	}
	saved, invalid := postgres.DecodeProperties(encoded)
	if d.heritage, err = d.heritageOf(saved, len(b.hosts)); err != nil {
		return false, err
	}
	if invalid != nil {
		why := "the repository has none (clusd 0.4.0 did not store them)"
		if encoded != "" {
			why = invalid.Error()
		}
		d.heritage.defaults = nil
		d.heritage.missing = append(d.heritage.missing, "it lacks the original's properties, because "+why+
			": set Allow, AccessRules, Durability, TLS and Parameters again")
	}
	if !d.gives(postgres.PropTLSSecret) && (invalid != nil || slices.Contains(saved.Secrets, postgres.PropTLSSecret)) {
		d.heritage.missing = append(d.heritage.missing,
			"it has another certificate authority, because secrets are not in the repository: give its certificate to the clients that verify the server")
	}
	passwords := slices.DeleteFunc(saved.Secrets, func(name string) bool { return name == postgres.PropTLSSecret || d.gives(name) })
	if len(passwords) > 0 && d.req.Password == "" {
		d.heritage.missing = append(d.heritage.missing,
			"it lacks the secrets "+strings.Join(passwords, ", ")+", but its roles keep their passwords")
	}
	return d.heritage.defaults != nil, nil
}

// readProperties returns the answer of the first node that can read the source of a restore.
func (b *backupScope) readProperties() (string, error) {
	ctx, cancel := b.limitedContext(repositoryTimeout)
	defer cancel()
	call := postgres.BackupCall{
		Action: postgres.ReadProperties, Repository: b.config.Source, User: cmp.Or(b.values.text(postgres.PropUser), postgres.DefaultUser),
	}
	var err error
	for _, h := range b.hosts {
		var answer postgres.PropertiesAnswer
		fault := b.askNode(ctx, h.ID, "", postgres.Type, control.CallPostgreSQLRepository, call, &answer)
		fault = cmp.Or(fault, answer.Fault)
		if fault == "" {
			return answer.Saved, nil
		}
		if err == nil {
			err = refusef(win32.ErrInvalidState, "the repository %s cannot be used on %s: %s", call.Repository.Location, h.Name, fault)
		}
	}
	return "", err
}
