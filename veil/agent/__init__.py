"""The node's hot loop: makes the containers of this machine equal to the Instances that are bound to this node."""

from veil.agent.agent import Agent
from veil.agent.machine.capacity import MeasuredCapacity
from veil.agent.plan.keys import DesiredInstance

__all__ = ["Agent", "DesiredInstance", "MeasuredCapacity"]
