package transport

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
)

// Allowlist guards one surface by source address (agents I.3).
type Allowlist struct {
	surface  string
	networks *Networks
	metrics  *Metrics
}

// NewAllowlist guards the surface ("agent", "api", "dashboard") by the networks, which may be replaced at any time.
// Refusals count in z4j_auth_ip_denied_total.
func NewAllowlist(surface string, networks *Networks, m *Metrics) *Allowlist {
	m.deniedInit(surface)
	return &Allowlist{surface: surface, networks: networks, metrics: m}
}

// Surface is the name of what is guarded.
func (a *Allowlist) Surface() string { return a.surface }

// Check returns nil for an admitted address and an IPDenied error for any other, which it counts. Nothing in the error
// tells the address or who came with it.
func (a *Allowlist) Check(addr netip.Addr) error {
	if a.networks.Allows(addr) {
		return nil
	}
	a.metrics.ipDenied(a.surface)
	return fault.New(fault.IPDenied, "source address is not allowed for this surface").With("surface", a.surface)
}

// Allows is Check without the counting.
func (a *Allowlist) Allows(addr netip.Addr) bool { return a.networks.Allows(addr) }

// deniedTimeout bounds the write of a refusal's audit row, which outlives the request.
const deniedTimeout = 5 * time.Second

// RecordDenied writes the audit row of a refused request (agents I.4), once per address and window. A row that could
// not be written is tried again at the next refusal.
func (a *Allowlist) RecordDenied(r *http.Request, window *RefusalWindow, write func(context.Context, audit.Entry) error) error {
	const action = "auth.ip_denied"
	ip := AddrKey(ClientAddr(r.Context()))
	claim, ok := window.Claim(action, a.surface+" "+ip)
	if !ok {
		return nil
	}
	e := audit.Entry{Action: action, TargetType: "auth_surface", TargetID: &a.surface, Result: audit.Failed,
		Outcome: audit.Deny, SourceIP: &ip}
	if ua := r.UserAgent(); ua != "" {
		e.UserAgent = &ua
	}
	var err error
	e.Metadata, err = json.Marshal(map[string]string{"surface": a.surface, "reason": "global_allowlist", "ip": ip,
		"path": fmt.Sprintf("%.200s", r.URL.Path)})
	if err == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), deniedTimeout)
		defer cancel()
		err = write(ctx, e)
	}
	if err != nil {
		window.Release(claim)
	}
	return err
}
