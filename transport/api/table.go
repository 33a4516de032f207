package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/access"
)

// where is the extent of a right that a route needs.
type where int

const (
	inProject  where = iota // in the project of the path
	everywhere              // in all projects
	own                     // in at least one project; the handler keeps to those
	anywhere                // none: any credential will do
)

// route is one row of the table that the server, the OpenAPI document and the reference are made from.
type route struct {
	// at is the method and the path below Prefix. {name:uuid} must be a UUID.
	at    string
	id    string // operationId: generated clients name their methods after it, so it never changes
	about string // Markdown; the first sentence is the summary
	op    operation

	where    where
	resource string      // of the scope (agents H.1); "" leaves the check to the handler
	role     access.Role // least role
	readOnly bool        // needs only the read scope although it is no GET
	asWrite  bool        // needs the permissions of a write although it is a GET
	archived bool        // finds archived projects too
	bulk     bool        // counts in the bulk bucket
	local    bool        // for the machine's own administrator alone, on the admin socket

	forWriters bool // a read that a key with only rooms:write needs too

	lenient      bool  // ignores unknown fields of the body; only for routes that were released that way
	bodyOptional bool  // an empty body counts as {}
	multipart    bool  // the body is a file upload, which the handler streams
	minBodyLimit int64 // bytes that a release has accepted, if that is more than the body's type needs

	status int       // of success; 0 is 200, or 204 without a response
	also   []int     // other statuses, of success or failure, beyond those that errorStatuses derives
	forms  []content // of the response, besides the operation's JSON

	// cutAt says where an array response is cut, in Markdown; empty if it is always complete. The handler calls markTruncated.
	cutAt string

	// Set by section.of.
	method, path string
	uuids        []string
	write        bool
	section      *section
}

// section is a group of routes, with the permissions of the rows that name none.
type section struct {
	title            string
	where            where
	resource         string
	readResource     string // of GET rows, if not resource
	readers, writers access.Role
	healthCheck      bool             // needs no credential, and reports trouble in its usual response
	enabled          func(*API) error // refuses every request if the plane is turned off; may be nil
}

// of completes the section's rows.
func (s section) of(rows ...route) []route {
	for i := range rows {
		rt := &rows[i]
		rt.section = &s
		rt.method, rt.path, _ = strings.Cut(strings.ReplaceAll(rt.at, ":uuid}", "}"), " ")
		for segment := range strings.SplitSeq(rt.at, "/") {
			if name, ok := strings.CutSuffix(segment, ":uuid}"); ok {
				rt.uuids = append(rt.uuids, name[1:])
			}
		}
		if rt.method == http.MethodGet {
			rt.resource = cmp.Or(rt.resource, s.readResource)
		}
		rt.where, rt.resource = cmp.Or(rt.where, s.where), cmp.Or(rt.resource, s.resource)
		if rt.write = rt.method != http.MethodGet && !rt.readOnly; rt.needsWrite() {
			rt.role = cmp.Or(rt.role, s.writers)
		} else {
			rt.role = cmp.Or(rt.role, s.readers)
		}
		if rt.op.response == nil && rt.forms == nil {
			rt.status = cmp.Or(rt.status, http.StatusNoContent)
		}
		rt.status = cmp.Or(rt.status, http.StatusOK)
	}
	return rows
}

// needsWrite says which scope and role the route asks for.
func (rt route) needsWrite() bool { return rt.write || rt.asWrite }

// routes returns the table.
func routes() []route {
	return slices.Concat(systemRoutes(), openAPIRoutes(), backupRoutes(), diskRoutes(), pruningRoutes(), secretRoutes(), recoveryRoutes(), heldRoutes(), keyRoutes(), setupRoutes(), signInRoutes(), projectRoutes(), membershipRoutes(),
		agentRoutes(), commandRoutes(), issueRoutes(),
		bulkRetryRoutes(), scheduleRoutes(), fireRoutes(), declaredRoutes(), recordRoutes(), failureRoutes(), trendRoutes(),
		brokerRoutes(), automationRoutes(), notificationRoutes(), mentionChannelRoutes(),
		auditRoutes(), roomsRoutes(), saidRoutes(), roomAgentRoutes(), connectionRoutes(), peopleRoutes(), daemonRoutes(),
		copyRoutes(), archiveRouteRoutes(), jobRoutes(), batchRoutes(), policyRoutes(), folderRoutes(), snapshotRoutes(),
		snapshotUpkeepRoutes(), versionRoutes(), grantRoutes(), bridgeRoutes())
}
