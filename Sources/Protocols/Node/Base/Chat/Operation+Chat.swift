/// Wraps a chat command as an operation for the log. Its service key is empty.
extension Operation {
    public static func chat(_ command: ChatCommand) -> Operation {
        .service(ServiceMessage(Chat.self, "", command: command))
    }
}
