package logins

import (
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
)

// parse parses the profile, or with named the file of all logins, which has a document for each.
// Its errors quote nothing of the file: after a typing error, even a key may contain the password.
func parse(data []byte, named bool) ([]*Login, error) {
	docs, err := yamltext.Parse(data)
	if err != nil {
		return nil, err
	}
	if !named && len(docs) > 1 {
		return nil, usertext.Errorf(docs[1].Line, "a second document; allowed: one")
	}
	var s Set
	for _, doc := range docs {
		l, invalid := parseLogin(doc, named)
		if invalid != nil {
			return nil, invalid
		}
		if named && (checkName(l.Name) != nil || s.Find(l.Name) != nil) {
			return nil, usertext.Errorf(doc.Line, "the login needs a valid name of its own")
		}
		s.All = append(s.All, l)
	}
	return s.All, nil
}

func parseLogin(doc *yamltext.Node, named bool) (*Login, error) {
	l := &Login{}
	allowed := "allowed keys: hosts, kerberos, user, password"
	texts := map[string]*string{"user": &l.User, "password": &l.Password}
	if named {
		allowed += ", name, cluster, clusterId"
		texts["name"], texts["cluster"], texts["clusterId"] = &l.Name, &l.Cluster, &l.ClusterID
	}
	if doc.Kind != yamltext.Mapping {
		return nil, usertext.Errorf(doc.Line, "not a mapping; %s", allowed)
	}
	for _, f := range doc.Fields {
		v := f.Value
		ok, takes := v.Kind <= yamltext.Scalar && !v.Anchored, "one value: put it in quotes"
		switch {
		case f.Key == "hosts":
			l.Hosts, ok = v.Texts()
			takes = "a host or a list of hosts"
		case f.Key == "kerberos":
			l.Kerberos, ok = yamltext.Bool(v.Text)
			ok, takes = ok || v.Kind == yamltext.Null, "true or false"
		case texts[f.Key] != nil:
			*texts[f.Key] = v.Text
		default:
			return nil, usertext.Errorf(f.Line, "unknown key; %s", allowed)
		}
		if !ok {
			return nil, usertext.Errorf(f.Line, "%s takes %s", f.Key, takes)
		}
	}
	l.Hosts = SplitHosts(l.Hosts)
	return l, nil
}
