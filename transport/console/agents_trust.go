package console

import (
	"strings"

	"signalbox/transport/api/shape"
)

// trustScript makes the workers of a shell trust the server's own authority beside the public ones. These come from certifi, which
// is installed with the agent; python is the interpreter that has it.
func trustScript(a *shape.Authority, python string) string {
	return `cat "$(` + python + ` -m certifi)" - > signalbox-bundle.pem <<'END'` + "\n" + a.PEM + "END\n" +
		`export SSL_CERT_FILE="$PWD/signalbox-bundle.pem"` + "\n"
}

// trust adds the authority to the steps and to the example, if a worker that connects to the address needs it.
func (d *agentSetup) trust(a *shape.Authority, address string) {
	if !a.Serves(address) {
		return
	}
	d.Trust = trustScript(a, "python3")
	// Without the public authorities the worker would connect, and then fail at every other https address.
	d.ComposeTrust = "{ docker compose run --rm --no-deps -T --entrypoint python worker -m certifi --contents </dev/null && cat <<'END'\n" + a.PEM +
		"END\n} > signalbox-bundle.pem"
	const start = ".venv/bin/celery "
	if at := strings.LastIndex(d.Example, start); at >= 0 {
		d.Example = d.Example[:at] + trustScript(a, ".venv/bin/python") + d.Example[at:]
	}
}
