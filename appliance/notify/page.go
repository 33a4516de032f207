package notify

import (
	"net/url"

	"github.com/google/uuid"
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
	case SystemTrouble:
		switch {
		case data["job_id"] != "":
			return one("/jobs", "job_id")
		case data["batch_id"] != "":
			return one("/batches", "batch_id")
		case data["policy_id"] != "":
			return one("/policies", "policy_id")
		case data["daemon_id"] != "": // rot
			return "/copies?verdict=rotten&daemon=" + url.QueryEscape(data["daemon_id"])
		}
		return "/system"
	}
	return ""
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
