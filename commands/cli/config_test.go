package cli

import (
	"testing"

	"signalbox/appliance/config"
)

func TestAddressURL(t *testing.T) {
	t.Parallel()
	for _, tt := range [][3]string{
		{"http", "127.0.0.1:7700", "http://127.0.0.1:7700"},
		{"https", "0.0.0.0:7700", "https://127.0.0.1:7700"},
		{"http", "[::]:80", "http://127.0.0.1:80"},
		{"http", "http://x:1/", "http://x:1"},
		{"http", "nonsense", ""},
	} {
		if got := addressURL(tt[0], tt[1]); got != tt[2] {
			t.Errorf("%s %s: %q, want %q", tt[0], tt[1], got, tt[2])
		}
	}
}

// The variables of clients must not be unknown settings to serve.
func TestClientVariablesAreNoSettings(t *testing.T) {
	t.Parallel()
	var env []string
	for _, name := range clientEnv {
		env = append(env, name+"=x")
	}
	opts := NewOptions(Stdio{Env: env}, Assets{})
	if _, _, _, err := opts.LoadConfig(nil); err != nil {
		t.Errorf("loading the configuration: %v", err)
	}
	for _, key := range config.Keys() {
		for _, name := range append(key.Env, key.Z4J...) {
			for _, client := range clientEnv {
				if name == client {
					t.Errorf("%s is a setting too", name)
				}
			}
		}
	}
}
