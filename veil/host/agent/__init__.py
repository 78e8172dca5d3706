"""The agent, the node's hot loop, makes this machine's containers equal to the Instances that are bound to this node."""

from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.machine.capacity import MeasuredCapacity
from veil.host.agent.plan.keys import DesiredInstance

__all__ = ["Agent", "AgentSetup", "DesiredInstance", "MeasuredCapacity"]
