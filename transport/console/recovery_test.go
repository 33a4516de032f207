package console_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/ops/recovery/litestream"
)

func TestAdminSavesTheRecoveryKit(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const page, phrase = "/system/recovery-kit", "a long passphrase"
	s := appliancetest.Start(t)
	s.Mint("web")
	s.Do("POST", "/memberships", map[string]any{"person": newAccount(s, "ben@example.org"), "role": "admin"}, 200, nil)
	auditor := signedIn(t, s, "auditor")
	auditor.get("/").lacks("recovery kit")
	for _, v := range []*visitor{auditor, signedInAs(t, s, "ben@example.org", goodPassword)} {
		v.post(page, "passphrase", phrase, "repeated", phrase).is(403)
	}
	ada := adminAccount(t, s, "ada@example.org")
	ada.borrowed().post(page, "passphrase", phrase, "repeated", phrase).is(422)
	ada.post(page, "passphrase", "short", "repeated", "short").is(422, "12 to 1024")
	ada.post(page, "passphrase", phrase, "repeated", "another").is(422, "do not match")
	ada.get("/").shows("has not been saved", "Nothing needs attention")

	got := ada.post(page, "passphrase", phrase, "repeated", phrase, "current_password", goodPassword)
	if k, err := recovery.Open(strings.NewReader(got.html), phrase); err != nil || k.Settings["secret.secret"] == "" {
		t.Fatalf("status %d: %v", got.status, err)
	}
	if n := s.Count("SELECT count(*) FROM audit_log WHERE action = 'recovery_kit.exported'"); n != 1 {
		t.Errorf("%d exports were audited", n)
	}
	ada.get("/").lacks("recovery kit")

	next := *s.Config
	next.Metrics.AuthToken = config.NewSecret("a-new-token-for-metrics")
	if _, err := s.Appliance().Reload(&next); err != nil {
		t.Fatal(err)
	}
	ada.get("/").shows("out of date")
	ada.get("/system").shows("out of date", "running normally")
}

func TestBackupsOnThisMachineAndASilentReplicaAreShown(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()), appliancetest.WithConfig(func(c *config.Config) {
		c.Backup.Every, c.Backup.LitestreamReplica = config.Default().Backup.Every, "file:///replica"
	}))
	s.Clock.Advance(litestream.ReportDue)
	adminAccount(t, s, "ada@example.org").get("/").shows("none is off-site", "replica may be out of date", "no recent report")
}

func TestAdminConfirmsTheSettings(t *testing.T) {
	t.Parallel()
	const page = "/system/pruning"
	s := appliancetest.Start(t)
	s.Stop()
	testkit.NoError(t, testkit.Must(pruning.Open(s.Config.DataDir)).Pause("The kit is old."))
	s.Restart()
	operator, admin := signedIn(t, s, "operator"), signedIn(t, s, "admin")
	operator.get("/").shows("is paused").lacks("Confirm settings")
	operator.post(page).is(403)
	admin.get("/").shows("Confirm settings")
	admin.get("/system").shows("Confirm settings")
	admin.get(page).shows("The kit is old.", "agent.event_retention_days = 30", "sign_in.passwords = true")
	admin.post(page).shows("running normally").lacks("Confirm settings")
	admin.get(page).shows("not paused")
}

func TestAnAdminBySingleSignOnIsToldOfTheKit(t *testing.T) {
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) { c.OIDC.Roles = []config.GroupRole{{Group: "ops", Role: "admin"}} })
	r.Mint("web")
	ada := r.signIn(userClaims("ada", "groups", []string{"ops"}))
	for _, page := range []string{"/", "/system"} {
		ada.get(page).shows("has not been saved", "signalbox recovery-kit save").lacks("Save the recovery kit")
	}
}
