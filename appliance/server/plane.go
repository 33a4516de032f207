package server

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/attention"
	"signalbox/appliance/held"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/capacity"
	"signalbox/appliance/ops/liveness"
	"signalbox/appliance/proposal"
	"signalbox/transport"
	"signalbox/transport/api"
)

// planes lists what the appliance is made of, in the order of building. Each may use the services of those before it.
func planes() []builder {
	return []builder{
		buildTLS,
		buildNotifications,
		buildOwnership, // may find that the disk went back, which buildRooms acts on
		buildStops,     // reads the stamp before buildRooms raises it
		buildAccess,
		buildAgents,
		buildRooms, // gives a restored database its new epoch, so whoever reads the epoch comes later
		buildAccounts,
		buildArchive,
		buildHeld,
		buildProposals,
		buildSettings,
		buildBackups,
		buildCapacity,
		buildHoldBack,
		buildConditions,
		buildHeartbeat,
		buildDoctor,
		buildAPI,
		buildConsole,
	}
}

// builder makes a plane. A plane that it returns beside an error is closed like any other.
type builder func(context.Context, *base, *services) (plane, error)

// services is what planes offer to those that are built after them. Each builder fills in its own field.
type services struct {
	certificates  *certificates
	notifications *notifications
	ownership     *offsite.Ownership
	access        *access.Directory
	agents        *agents
	rooms         *rooms
	accounts      *account.Service
	archive       *archiveControl
	held          *held.Service
	proposals     *proposal.Service
	settings      *settings
	backups       *backups
	capacity      *capacity.Service
	attention     *attention.Service
	watcher       *attention.Watcher
	heartbeat     *liveness.Heartbeat // nil without a URL
	api           *api.API
}

// plane is what the appliance serves, runs and closes on behalf of one part of the product. Every field may be left out.
type plane struct {
	routes      func(router)           // of the main listener
	adminRoutes func(transport.Router) // of the admin socket
	// bodyLimit returns the cap of a request that server.max_payload_size does not fit. The largest of all planes wins.
	bodyLimit func(*http.Request) (transport.BodyLimit, bool)
	// isUpload reports whether the handler streams the request's body.
	isUpload func(*http.Request) bool
	// answered is told the status of every request of the main listener.
	answered func(r *http.Request, status int)

	// rehearsable keeps the routes and prepare in a rehearsal. They must then contact nobody, and write only to the data directory.
	rehearsable bool

	metrics []prometheus.Collector
	runners []runner
	workers []worker

	// The steps of a plane's life, in their order. A step is done for all planes before the next begins, in the order of
	// building unless it says otherwise. An appliance that never ran is closed too.

	// prepare runs when all planes are built and no port is bound, for the last plane first.
	prepare func(context.Context) error
	// start runs just before the background work begins and requests are served.
	start func()
	// halt runs at the signal to stop, while the listeners are still open. It must not block.
	halt func()
	// quiesce runs when the listeners are closed and the sessions still open.
	quiesce func(context.Context)
	// drain ends the sessions that base.sessions does not hold. It runs beside their drain and that of the other planes.
	drain func(context.Context) error
	// closeTransports runs when the last request is over, while the background work still goes on.
	closeTransports func(context.Context) error
	// close runs when the background work has ended, while the database is still open.
	close func(context.Context)
}
