/// A pure state machine: events go in and effects come out. It does no I/O and reads no clock or
/// source of randomness.
///
/// ## Overview
/// A copy of a machine is a snapshot of its state. Model checking, branching, shrinking and replay
/// all depend on this, so everything in a machine has value semantics: it holds no closure, no
/// handle, and no class other than the storage of a `Box`.
///
/// ## Function
/// The driver samples `now` when it delivers an event, and delivers a tick when `deadline` is
/// reached. It performs effects in outbox order for each peer link, connection and disk. `now`
/// never decreases between two steps of one machine.
public protocol Machine: Equatable, Sendable {
    /// An input to the machine.
    associatedtype Event: Sendable
    /// An action for the driver to perform.
    associatedtype Effect: Equatable, Sendable

    /// Handles `event` and appends the resulting effects to `out`.
    mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>)

    /// When the machine next needs a tick; nil if no timer is pending.
    var deadline: Instant? { get }
}
