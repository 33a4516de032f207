package notify

import (
	"net/url"

	"github.com/google/uuid"

	"signalbox/appliance/condition"
)

// maxNameInLink keeps a link within what push services take.
const maxNameInLink = 150

// Page is the path, below the console, of what a message is about. data is the message's; where it lacks an id, the page is
// the list.
func Page(t Trigger, project string, data map[string]string) string {
	in := "/p/" + url.PathEscape(project)
	one := func(list, key string) string {
		if data[key] == "" {
			return list
		}
		return list + "/" + url.PathEscape(data[key])
	}
	row := condition.Named(data["condition"])
	if (t == Resolved || t == Closed) && row != nil {
		t = Trigger(row.Trigger)
	}
	switch t {
	case TaskFailed:
		if name := url.QueryEscape(data["task_name"]); data["failure_id"] == "" && len(name) <= maxNameInLink {
			return in + "/tasks?state=failure&name=" + name
		}
		return one(in+"/failures", "failure_id")
	case TaskLost:
		return in + "/tasks?state=" + url.QueryEscape(data["state"])
	case AgentOffline:
		return one(in+"/agents", "agent_id")
	case WorkerOffline:
		return one(in+"/workers", "worker_id")
	case QueueUnserved, QueueDeep:
		return in + "/queues"
	case FireBuffered, FireExpired, CircuitBreaker, ScheduleOverdue:
		if data["fire_id"] != "" {
			return one(in+"/fires", "fire_id")
		}
		return one(in+"/schedules", "schedule_id")
	case BrokerUnreachable:
		return in + "/queues"
	case CommandTimeout:
		return one(in+"/commands", "command_id")
	case Automation, AutomationStopped:
		return one(in+"/automation", "automation_rule_id")
	case JobFailed, JobHeld:
		return one("/jobs", "job_id")
	case DaemonOffline:
		return one("/daemons", "daemon_id")
	case RouteBroken:
		return one("/routes", "route_id")
	case Test, Custom, Mentioned:
		return ""
	case SystemTrouble, Resolved, Closed:
		return troublePage(data)
	}
	return subjectPage(in, data)
}

func troublePage(data map[string]string) string {
	copies := "&daemon=" + url.QueryEscape(data["daemon_id"])
	switch condition.Named(data["condition"]) {
	case condition.WorkHeld:
		return "/held"
	case condition.RefreshHeld:
		if data["policy_id"] == "" { // several are
			return "/folders"
		}
		return "/folders/" + url.PathEscape(data["policy_id"]) + "/large-change"
	case condition.ContentLost:
		return "/copies?verdict=lost" + copies
	case condition.CopyIncomplete:
		return "/copies?missing=true" + copies
	case condition.TorrentClient, condition.ContentRoot, condition.DaemonPaused, condition.DaemonClock, condition.StateMismatch,
		condition.MoveUnfinished, condition.DaemonVersion:
		return "/daemons/" + url.PathEscape(data["daemon_id"])
	}
	switch {
	case data["job_id"] != "":
		return "/jobs/" + url.PathEscape(data["job_id"])
	case data["batch_id"] != "":
		return "/batches/" + url.PathEscape(data["batch_id"])
	case data["policy_id"] != "":
		return "/policies/" + url.PathEscape(data["policy_id"])
	case data["daemon_id"] != "": // rot
		return "/copies?verdict=rotten" + copies
	}
	return "/system"
}

// subjectPage is the page of any other condition, by the type of its subject. Without one it is the overview.
func subjectPage(project string, data map[string]string) string {
	if data["position"] != "" {
		return "/rooms/" + url.PathEscape(data["room_id"]) + "#" + url.PathEscape(data["position"])
	}
	row := condition.Named(data["condition"])
	if row == nil {
		return "/"
	}
	if row.Of == "queue" || row.Of == "broker" {
		return project + "/queues"
	}
	if row.Of == "task" || row.Of == "failure" && data["failure_id"] == "" { // a task that is still retried has no failure group
		return project + "/tasks/" + url.PathEscape(data["engine"]) + "/" + url.PathEscape(data["task_id"])
	}
	if row == condition.ScheduleRemoved { // it has no page any more
		return project + "/schedules"
	}
	if row.Of == "notification_rule" {
		return project + "/notifications/rules"
	}
	page := "/" + row.Of + "s/"
	if row.Of == "rule" {
		page = "/automation/"
	}
	if row.Of == "bulk_retry" {
		page = "/bulk-retries/"
	}
	if row.Scope == condition.Project {
		page = project + page
	}
	return page + url.PathEscape(data[row.Of+"_id"])
}

// link is the URL of a page, or nil when the console's address is unknown.
func (s *Service) link(page string) *string {
	if s.opts.ConsoleURL == "" {
		return nil
	}
	return new(s.opts.ConsoleURL + page)
}

// linkToItself is for tests and custom messages, which are about nothing else.
func (s *Service) linkToItself(project string, id uuid.UUID) *string {
	return s.link(deliveryPage(project, id))
}

func deliveryPage(project string, id uuid.UUID) string {
	return "/p/" + url.PathEscape(project) + "/notifications/" + id.String()
}
