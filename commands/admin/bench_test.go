package admin

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestBenchAgentsTrustTheGivenAuthorityOverTheSocketToo(t *testing.T) {
	t.Parallel()
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	path := filepath.Join(t.TempDir(), "ca.pem")
	block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	if err := os.WriteFile(path, block, 0o600); err != nil {
		t.Fatal(err)
	}
	envFile := filepath.Join(t.TempDir(), "agent.env")
	env := "Z4J_BRAIN_URL=" + secure.URL + "\nZ4J_TOKEN=t\nZ4J_AGENT_ID=a\nZ4J_HMAC_SECRET=" + strings.Repeat("A", 43) + "=\n"
	if err := os.WriteFile(envFile, []byte(env), 0o600); err != nil {
		t.Fatal(err)
	}
	byFlag := cli.NewOptions(cli.Stdio{}, cli.Assets{})
	byFlag.CAFile = path
	byEnv := cli.NewOptions(cli.Stdio{Env: []string{"SIGNALBOX_CA_FILE=" + path}}, cli.Assets{})
	for _, opts := range []*cli.Options{byFlag, byEnv} {
		pool, err := (&benchAgents{envFiles: []string{envFile}}).openPool(t.Context(), opts)
		if err != nil || pool.Configs[0].TLS == nil || pool.Configs[0].TLS.RootCAs == nil {
			t.Errorf("the authority does not reach the agents: %v", err)
			continue
		}
		resp, err := pool.Configs[0].Client.Get(secure.URL)
		if err != nil {
			t.Errorf("a server it signed is not trusted: %v", err)
			continue
		}
		_ = resp.Body.Close()
		pool.Configs[0].Client.CloseIdleConnections()
	}
}
