"""Creates a project, lists the failed tasks and retries one, with a client generated from openapi.json."""

import os

from signalbox_client import AuthenticatedClient, models
from signalbox_client.api.agents import list_agents
from signalbox_client.api.commands import retry_task
from signalbox_client.api.projects import create_project
from signalbox_client.api.tasks import list_tasks


def main() -> None:
    client = AuthenticatedClient(os.environ["API_URL"], token=os.environ["API_KEY"], raise_on_unexpected_status=True)
    new = models.NewProject(slug="generated", name="Generated")
    project = create_project.sync(client=client, body=new)
    assert isinstance(project, models.Project), project
    conflict = create_project.sync(client=client, body=new)
    assert conflict.error == "conflict", conflict

    page = list_tasks.sync("default", client=client, state=models.ListTasksState.FAILURE)
    assert isinstance(page, models.TaskPage), page
    (task,) = page.items
    (agent,) = list_agents.sync("default", client=client)
    retry = models.RetryTask(agent_id=agent.id, engine=task.engine, task_id=task.task_id)
    command = retry_task.sync("default", client=client, body=retry)
    assert isinstance(command, models.Command), command


main()
