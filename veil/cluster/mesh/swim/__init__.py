"""Detects failed nodes by SWIM with Lifeguard: a pure state machine from time, messages and randomness to effects.

1. Each node pings one other node in each interval. If it gets no answer, it asks three more nodes to try. If they fail too, it
   *suspects* the node and tells the others.
2. A suspected node that is alive answers with a higher *incarnation* number, which ends the suspicion everywhere.
3. Otherwise the suspicion runs out, and its holder declares the node dead. The node counts as dead once three nodes have said so,
   or a majority where that is fewer. So in a cluster of two, neither node can declare the other dead.
4. Each node also checks for itself. With a connection to the accused, it holds it dead only if its own ping got no answer.
   Without one, the accusers have to include its own organisation, or several: a majority of the organisations, at least two and
   at most three.
5. A node that was declared dead and is alive returns by itself. A node that stops on purpose says so, and is ``left`` at once.
"""
