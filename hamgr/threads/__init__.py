"""Work that runs beside the control loop, and the interface of the leader's parts."""
