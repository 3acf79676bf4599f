// NestJS finds the service and the class of the body only through the metadata of their types.

import { Body, Controller, Post } from '@nestjs/common';
import { Order, OrdersService } from '@orders/service';

@Controller('orders')
export class OrdersController {
  constructor(readonly orders: OrdersService) {}

  @Post()
  create(@Body() order: Order): Order {
    return this.orders.accept(order);
  }
}
