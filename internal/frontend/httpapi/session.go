package httpapi

import (
	"errors"
	"net/http"
	"time"

	"clusd/clusdb"
	"clusd/internal/cluster/accounts"
	"clusd/internal/frontend/httpapi/cookie"
	"clusd/internal/winproto/httpauth"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

const (
	// cookieName has the prefix with which browsers accept a cookie only from this host over TLS.
	cookieName = "__Host-clusd"
	// scriptHeader marks the requests of the console. Another site cannot make a browser send it.
	scriptHeader = "X-Requested-With"
)

// logon says how the client has logged on: with a cookie, or else by an HTTP scheme.
type logon struct {
	identity *auth.Identity
	token    string    // the value of the cookie
	expires  time.Time // of the cookie
	scheme   *httpauth.Session
}

func unauthorized(message string) *apiError {
	return newError(http.StatusUnauthorized, win32.ErrAccessDenied, "%s", message)
}

// checkOrigin refuses a change that another site has made a browser request. Browsers add cookies
// and remembered passwords to such requests by themselves.
func (c *call) checkOrigin() error {
	if new(http.CrossOriginProtection).Check(c.r) != nil {
		return newError(http.StatusForbidden, win32.ErrAccessDenied, "requests from other sites are not allowed")
	}
	return nil
}

// authenticate finds out who the client is.
func (c *call) authenticate() error {
	if httpauth.HasBearer(c.r) {
		return c.useAPIToken()
	}
	if c.r.Header.Get("Authorization") != "" {
		return c.useScheme()
	}
	if sent, err := c.r.Cookie(cookieName); err == nil {
		if c.r.Method != http.MethodGet && c.r.Method != http.MethodHead && c.r.Header.Get(scriptHeader) == "" {
			return newError(http.StatusForbidden, win32.ErrAccessDenied, "a request with the session cookie needs the header %s", scriptHeader)
		}
		return c.useCookie(sent.Value)
	}
	// A challenge would make the browser show its own password dialog. EventSource cannot set headers.
	if c.r.Header.Get(scriptHeader) != "" || c.r.Header.Get("Sec-Fetch-Dest") == "empty" {
		return unauthorized("log in first")
	}
	return c.useScheme()
}

func (c *call) useCookie(token string) error {
	session, err := c.s.sessions.Find(c.ctx, token)
	if err == nil {
		c.logon = logon{identity: session.Identity, token: token, expires: session.Expires}
	}
	return err
}

func (c *call) useAPIToken() error {
	session, err := c.s.http.Bearer(c.r, func(secret string) (*auth.Identity, error) {
		return accounts.TokenLogon(c.ctx, c.s.cfg.DB, secret)
	})
	if err != nil {
		return c.tokenError(err)
	}
	c.logon = logon{identity: session.Identity, scheme: session}
	return nil
}

// tokenError converts the refusal of an API token to 401. Other errors, such as a lack of quorum,
// say nothing about the token and are returned as they are.
func (c *call) tokenError(err error) error {
	refused, ok := errors.AsType[*auth.LogonError](err)
	if !ok {
		return err
	}
	c.w.Header().Set("WWW-Authenticate", `Bearer error="invalid_token"`)
	return unauthorized(string(refused.Reason))
}

// useScheme logs the client on by Basic or Negotiate.
func (c *call) useScheme() error {
	c.w.Header().Set("Content-Type", "application/json")
	session := c.s.http.Logon(c.w, c.r)
	if session == nil { // Logon has written the status and the challenge
		e := unauthorized("log on with a valid account")
		_, _ = c.w.Write(append(e.json(), '\n'))
		c.answered = true
		return e
	}
	c.logon = logon{identity: session.Identity, scheme: session}
	return nil
}

// readmit checks during a long request that the logon and the access are still valid.
func (c *call) readmit() (err error) {
	switch {
	case c.logon.scheme == nil:
		err = c.useCookie(c.logon.token)
	case c.logon.identity.APIToken != "":
		err = c.tokenError(c.logon.identity.Ended())
	case !c.s.http.Valid(c.logon.scheme):
		err = cookie.ErrEnded
	}
	if err != nil {
		return err
	}
	return c.admit(c.route.need)
}

// sessionInfo is the schema Session.
type sessionInfo struct {
	User      string    `json:"user"`
	Domain    string    `json:"domain,omitempty"`
	Token     string    `json:"token,omitempty"`
	Access    string    `json:"access"`
	MayChange bool      `json:"mayChange"`
	MayBackup bool      `json:"mayBackup"`
	Cluster   string    `json:"cluster"`
	Node      string    `json:"node"`
	Expires   time.Time `json:"expires,omitzero"`
}

func getSession(c *call) (any, error) {
	id := c.logon.identity
	info := sessionInfo{User: id.User, Domain: id.Domain, Token: id.APIToken, Access: "read", Node: c.NodeName(), Expires: c.logon.expires}
	var err error
	if info.Cluster, err = c.Name(); err != nil {
		return nil, err
	}
	if err = c.Admit(clusdb.StateReadWrite, admin.LevelBackup); err == nil {
		info.Access, info.MayBackup = "backup", true
		err = c.Admit(clusdb.StateReadWrite, admin.LevelAll)
	}
	if err == nil {
		info.Access, info.MayChange = "all", true
	} else if !errors.Is(err, win32.ErrAccessDenied) {
		return nil, err
	}
	return info, nil
}

func login(c *call) (any, error) {
	var in struct{ User, Password string }
	err := c.decodeAtMost(&in, maxSmallBody)
	switch {
	case err != nil:
	case httpauth.HasBearer(c.r):
		err = unauthorized("an API token cannot open a session: send it with each request")
	case in.User == "" && in.Password == "":
		err = c.useScheme()
	default:
		err = c.usePassword(in.User, in.Password)
	}
	if err != nil {
		return nil, err
	}
	release, err := c.s.http.TakeTurn(c.ctx, c.logon.identity)
	if err != nil {
		return nil, err
	}
	defer release()
	if err = c.admit(admin.LevelRead); err != nil {
		return nil, err
	}
	token, session, err := c.s.sessions.Create(c.ctx, c.logon.identity)
	if err != nil {
		return nil, err
	}
	c.logon.expires = session.Expires
	setCookie(c.w, token, 0)
	return getSession(c)
}

func (c *call) usePassword(user, password string) error {
	session, err := c.s.http.Password(c.r, user, password)
	if err != nil {
		return unauthorized("the user name or the password is wrong")
	}
	c.logon = logon{identity: session.Identity, scheme: session}
	return nil
}

// logout needs no access to the cluster, which the account may have lost.
func logout(c *call) (any, error) {
	err := c.authenticate()
	if err == nil && c.logon.token != "" {
		if err = c.s.sessions.End(c.ctx, c.logon.token); err == nil {
			id := c.logon.identity
			c.s.cfg.HTTP.Audit.Info().Str("user", id.User).Str("domain", id.Domain).Str("remote", c.r.RemoteAddr).Msg("logged off")
		}
	}
	if err == nil || errors.Is(err, cookie.ErrEnded) {
		setCookie(c.w, "", -1)
	}
	return nil, err
}

// setCookie sets a cookie that ends with the browser, or deletes it if maxAge is negative.
func setCookie(w http.ResponseWriter, token string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: token, Path: "/", MaxAge: maxAge, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
}
