//go:build interop

package e2e

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// BenchmarkIdleBroker is all that the server writes while it controls the broker of a real worker without tasks. A turn is as long
// as lazy writes wait.
func BenchmarkIdleBroker(b *testing.B) {
	b.Run("alone", func(b *testing.B) {
		r := startIdleServer(b)
		r.startPlainWorker([]string{"INTEROP_BROKER=" + r.redisURL()}, "plain", "-E")
		reportIdleWrites(b, r.server)
	})
	b.Run("with a long-poll agent and a folder", func(b *testing.B) {
		r := startIdleServer(b)
		r.agent = r.mint(agentName)
		r.startWorker()
		f := &backupBench{b: b, server: r.server, src: onAnotherDevice(b, r.server.dir), home: machines{b, r.server}.add()}
		f.command("touch", f.smallFile(0))
		f.signalbox("folders", "add", f.src, "--to", b.TempDir(), "--machine", "desk", "--separate-disks", "--ca-file", r.caFile)
		defer machines{b, r.server}.stopDaemons(f.home)
		reportIdleWrites(b, r.server)
	})
}

func startIdleServer(b *testing.B) *rig {
	r := &rig{t: b, transport: overLongPoll, tools: findTools(b), dir: appliancetest.ShortDir(b)}
	r.server = newProcess(b, r.tools.binary)
	cert, key := r.newCertificate()
	r.server.scheme, r.server.args = "https", []string{"--server-tls-cert-file", cert, "--server-tls-key-file", key}
	r.server.env = []string{"SIGNALBOX_BACKUP_EVERY=0s"} // the day's backup comes ten minutes after the start
	r.server.start()
	watchEverything(b, r.server)
	r.startRedis()
	testkit.Must(r.server.cli("brokers", "set", "--control", "--url", r.redisURL()))
	return r
}

func reportIdleWrites(b *testing.B, server *process) {
	<-time.After(2 * time.Minute) // past the first turn of the hourly work
	bytes := writtenBy(b, server.cmd.Process.Pid)
	for b.Loop() {
		<-time.After(store.MaxLazyAge)
	}
	b.ReportMetric((writtenBy(b, server.cmd.Process.Pid)-bytes)/1e6/b.Elapsed().Hours(), "written_MB/hour")
	b.ReportMetric(0, "ns/op")
}
