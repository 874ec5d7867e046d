extension Operation {
    public static func chat(_ command: ChatCommand) -> Operation {
        .service(ServiceMessage(Chat.self, "", command: command))
    }
}
