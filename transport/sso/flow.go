package sso

import (
	"encoding/base64"
	"encoding/json"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
)

// FlowAge is how long a user may take at the provider.
const FlowAge = 15 * time.Minute

// Purpose is why a browser is sent to the provider.
type Purpose int

// The purposes.
const (
	SignIn  Purpose = iota
	Link            // the account of a session
	Confirm         // that the user of a session is present
)

// Intent is what to do when the browser comes back.
type Intent struct {
	Purpose Purpose
	Session string // that began it
	Next    string // the page to go on to
}

// Flow is one trip to the provider. It lives in an encrypted cookie, so strangers can make the server store nothing, and only
// the browser that began a flow can finish it.
type Flow struct {
	Intent
	State, Nonce, Verifier string
	Begun                  time.Time
}

const (
	flowLabel = "sso flow"
	maxNext   = 2000 // browsers drop a cookie above 4 KiB
)

func (o *OIDC) seal(f Flow) (string, error) {
	if len(f.Next) > maxNext {
		f.Next = ""
	}
	plain, err := json.Marshal(f)
	return base64.RawURLEncoding.EncodeToString(o.Sealer.Seal(plain, []byte(flowLabel))), err
}

// Resume finds the flow of a state among a browser's cookies.
func (o *OIDC) Resume(state string, cookies ...string) (Flow, error) {
	for _, cookie := range cookies {
		var f Flow
		sealed, _ := base64.RawURLEncoding.DecodeString(cookie) // Open refuses what is left of a bad one
		plain, _, err := o.Sealer.Open(sealed, []byte(flowLabel))
		if err == nil && json.Unmarshal(plain, &f) == nil && secret.Equal(f.State, state) &&
			o.Clock.Now().Sub(f.Begun).Abs() < FlowAge {
			return f, nil
		}
	}
	return Flow{}, fault.New(fault.Forbidden, "this sign-in has expired, or began in another tab, browser or address. Allow cookies and try again")
}
