/// The parameters of an `Environment`: its size, its delays, and the faults with their frequencies.
///
/// Chances are out of 65,536.
package struct FaultOptions: Equatable, Sendable {
    package var nodes = 3
    /// Virtual time of the whole run. The final phase may exceed it.
    package var duration = Interval.seconds(60)
    /// How long before the end of `duration` the faults stop.
    package var settling = Interval.seconds(10)
    /// How long the faults continue for the hosts outside the healthy majority.
    package var stallPeriod = Interval.seconds(60)
    package var ablation = Ablation()
    /// The number of clients among which a `resetClient` is drawn.
    package var clients = 1
    /// The faults stop only for a healthy majority ("core") that the seed chooses, not for all hosts.
    package var drawsCore = false
    /// Links carry streams of bytes, so the data of an old and a new link never mix.
    package var carriesBytes = false
    /// What a dead process left unsynced stays so, and a later power loss may still destroy it.
    package var keepsPageCache = false

    /// The shortest time that a message takes from one node to another.
    package var latency = Interval.microseconds(200)
    /// The maximum delay of an ordinary message beyond `latency`.
    package var jitter = Interval.microseconds(400)
    /// The maximum extra delay of a late message.
    package var lateness = Interval.seconds(1)
    /// The chance that a message is lost.
    package var lossChance: UInt64 = 0
    /// The chance that a message is duplicated.
    package var duplicateChance: UInt64 = 0
    /// The chance that a message overtakes those before it.
    package var reorderChance: UInt64 = 0
    /// The chance that a message is very late.
    package var lateChance: UInt64 = 0
    /// The chance that a duplicate arrives much later.
    package var echoChance: UInt64 = 0
    /// The longest delay of such an echo.
    package var maxEchoDelay = Network.maxEchoDelay

    /// The shortest time of a write with its sync.
    package var diskLatency = Interval.microseconds(300)
    /// The maximum duration of an ordinary write beyond `diskLatency`.
    package var diskJitter = Interval.milliseconds(2)
    /// The longest stall of a disk.
    package var diskStall = Interval.seconds(4)

    /// The maximum drift of a clock in either direction, in parts per million.
    package var clockDrift: Int64 = 0
    /// The maximum delay of a tick after its deadline.
    package var tickLateness = Interval.microseconds(500)
    /// How long a node or a disk stays slow.
    package var slowness = Interval.milliseconds(500)...Interval.seconds(8)
    /// The longest pause of a process.
    package var pause = Interval.seconds(3)
    /// The longest time that a crashed node stays down.
    package var downtime = Interval.seconds(5)
    /// The longest time that a cut or a clog lasts.
    package var cut = Interval.seconds(6)

    /// The mean time between two faults of each kind, indexed by raw value; zero if the kind is
    /// disabled.
    package var meanIntervals = [Interval](repeating: .zero, count: Fault.allCases.count)

    /// Creates options without faults.
    package init() {}

    /// The mean time between two faults of this kind; zero if it is disabled.
    package subscript(fault: Fault) -> Interval {
        get { meanIntervals[Int(fault.rawValue)] }
        set { meanIntervals[Int(fault.rawValue)] = newValue }
    }
}
